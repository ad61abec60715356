/** `install --dir` advises a reload only if the running front accepts one. */
import { doesNotMatch, match } from "node:assert/strict";
import { test } from "node:test";
import { reload } from "../generated/site.ts";
import { FRONTS, FrontedFleet, MEMBERS } from "./site.ts";

test("install says when a front's new archive needs a restart", async (t) => {
  const fleet = await FrontedFleet.empty(t);
  const { site } = fleet;
  const front = fleet.addFront(FRONTS[0] ?? "");
  const install = (): string => (site.run("frond fleet create acme"), front.install());
  site.run(site.createCommand([...MEMBERS, "--front", ...FRONTS].join(" ")));
  const generated = site.read("acme/front.conf");
  site.edit("acme/front.conf", /^jetstream .*/m, "");
  install();
  await front.start();

  match(install(), /or reload it/);
  await reload(front.running);

  site.write("acme/front.conf", generated);
  const advice = install();
  match(advice, /or restart it/);
  doesNotMatch(advice, /reload/);
  front.running.child.kill("SIGHUP");
  await front.running.said(/not supported for JetStreamDomain/);
});
