/** The Compose files of `examples`, with the image that `bash .ci/run image` has built. */
import { deepEqual, equal, match } from "node:assert/strict";
import { chownSync } from "node:fs";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../support/until.ts";
import { becomesHealthy, composeProject, Container, docker, file, noImage } from "./container.ts";
import { ROOT } from "../upgrade/release/releases.ts";

const options = { skip: noImage };
const UP = ["up", "--detach", "--no-build"];
const override = (services: object) => file(JSON.stringify({ services }));

/** Docker publishes a port before the server listens on it. */
const clientOf = (port: number) =>
  until(`port ${port}`, () =>
    connect({ servers: `127.0.0.1:${port}`, reconnect: false }).catch(() => null),
  );

test("the leaf of compose.yaml keeps its readings until the hub is back", options, async (t) => {
  const built = { image: "frond", healthcheck: { interval: "1s" } };
  const compose = composeProject(
    t,
    [`${ROOT}/examples/deploy/compose.yaml`, override({ hub: built, leaf: built })],
    `--env-file=${file("LEAF_PASSWORD=1changeme")}`,
  );
  await compose(...UP);
  for (const id of (await compose("ps", "--quiet")).trim().split("\n")) await becomesHealthy(id);
  for (const port of [8222, 8223])
    match(await (await fetch(`http://127.0.0.1:${port}/ui`)).text(), /<html/);

  await compose("stop", "hub");
  const sensor = await clientOf(4223);
  for (const reading of ["1", "2", "3"]) sensor.publish("telemetry.level", reading);
  await sensor.drain();
  await compose("down");

  await compose(...UP, "hub");
  const [office, received] = [await clientOf(4222), [] as string[]];
  t.after(() => office.close());
  office.subscribe("telemetry.>", {
    callback: (_, message) => void received.push(message.string()),
  });
  await office.flush();
  await compose(...UP);
  const later = await clientOf(4223);
  later.publish("telemetry.level", "4");
  await later.drain();
  await until("the readings", () => received.includes("4"));
  deepEqual(received, ["1", "2", "3", "4"]);
});

test("a fleet's device in Compose sends the readings of its neighbour", options, async (t) => {
  const folder = directory();
  chownSync(folder, 1000, 1000);
  const gateway = "--format={{(index .IPAM.Config 0).Gateway}}";
  const address = (await docker("network", "inspect", gateway, "bridge")).trim();
  const script = `cd /data && frond fleet create trial --hub ${address} &&
    frond fleet install trial/hubs/*.tar --dir hub && cd hub && frond-server -c server.conf`;
  const hub = new Container(t, {
    command: ["sh", "-c", script],
    mounts: { "/data": folder },
    flags: ["--env=NATS_TIMEOUT=120s"],
  });
  await hub.logs("Server is ready");
  await hub.exec("frond", "fleet", "issue", "trial", "pump-1");
  await hub.exec("frond", "fleet", "install", "trial/devices/pump-1.tar", "--dir", "device");

  // No registry supplies Mosquitto's image, so this sensor publishes with NATS.
  const publish = String.raw`printf 'CONNECT {}\r\nPUB tank.level 3\r\n4.2\r\nPING\r\n' | nc 127.0.0.1 4222`;
  const sensor = { image: "frond", command: ["sh", "-c", `while sleep 1; do ${publish}; done`] };
  const compose = composeProject(
    t,
    [`${ROOT}/examples/fleet/compose.yaml`, override({ sensor })],
    `--project-directory=${folder}`,
  );
  await compose(...UP);
  const readings = ["frond", "--context", "trial", "fleet", "readings", "pump-1"];
  await until("a reading", async () => /tank\.level.*4\.2/s.test(await hub.exec(...readings)));
  equal(await hub.stop(), 0);
});
