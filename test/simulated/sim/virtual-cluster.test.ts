/** `virtualCluster` of `frond/testing`, as a program's tests use it. */
import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { virtualCluster } from "../../../src/testing/public.ts";

test("a service behind one leaf node answers clients of all servers, also after each member was gone", () => {
  const { members, leaves, run } = virtualCluster({ leaves: 2 });
  const service = leaves[0]?.connect();
  service?.subscribe("größe", ({ text, reply }) => service.publish(reply, `${text} ist groß`));
  const servers = [...members, ...leaves];
  const answers: string[] = [];
  const clients = servers.map((server) => {
    const client = server.connect();
    client.subscribe(`für.${server.name}`, ({ text }) => answers.push(text));
    return client;
  });
  for (const member of members) {
    member.kill();
    run(60_000);
    member.restart();
    run(60_000);
    answers.length = 0;
    for (const [i, client] of clients.entries())
      client.publish("größe", `${i}`, `für.${servers[i]?.name}`);
    run(100);
    deepEqual(
      answers.toSorted(),
      servers.map((_, i) => `${i} ist groß`),
    );
  }
});

test("the same seed repeats a run, and another seed changes it", () => {
  const play = (seed: number): string => {
    const { members, run } = virtualCluster({ seed });
    let who = "";
    for (const member of members)
      member.connect().subscribe("job", () => (who += member.name), "crew");
    run(100);
    const client = members[0]?.connect();
    for (let i = 0; i < 50; i++) client?.publish("job");
    run(100);
    return who;
  };
  equal(play(1), play(1));
  equal(play(1) === play(2), false);
});

test("a handler's exception is thrown from run()", () => {
  const { members, run } = virtualCluster({ size: 1 });
  const client = members[0]?.connect();
  client?.subscribe("a", ({ text }) => equal(text, "expected"));
  run(10);
  client?.publish("a", "other");
  throws(() => run(10), { actual: "other" });
  client?.close();
});
