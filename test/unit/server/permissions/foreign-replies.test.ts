/** By default, no stream stores the server's answer on a subject that the requester may not publish to. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { JetStreamApi } from "../../../../src/office/manager/api.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";

const PATIENT = { timeout: 60_000 };
const permissions = {
  publish: { allow: ["t.a.>", "$JS.>", "$SYS.REQ.>", "other.>", "service"] },
  subscribe: { allow: ["_INBOX.>"] },
};

/** The login `a` owns `t.a.>`. The stream T stores `t.>`, and the account B has a copy through an import. */
async function hub(t: TestContext, isAtLeaf = false) {
  const user = (name: string, more = {}) => ({ user: name, password: "pw", ...more });
  const { server } = await start(t, {
    leafnodes: { host: "127.0.0.1", port: -1 },
    jetstream: { domain: "hub", storeDir: directory() },
    accounts: {
      A: {
        jetstream: {},
        users: [user("a", { permissions }), user("office")],
        exports: [{ stream: "t.>" }, { stream: "exported.>" }],
        imports: [{ service: { account: "B", subject: "$JS.API.INFO" }, to: "other.INFO" }],
      },
      B: {
        jetstream: {},
        users: [user("b")],
        exports: [{ service: "$JS.API.INFO" }],
        imports: ["t.>", "exported.>"].map((subject) => ({ stream: { account: "A", subject } })),
      },
    },
  });
  const logIn = async (name: string) =>
    new JetStreamApi(await server.connect({ user: name, pass: "pw" }), PATIENT);
  const [office, other] = [await logIn("office"), await logIn("b")];
  const memory = { storage: "memory", allow_direct: true };
  await office.call("STREAM.CREATE.T", { name: "T", subjects: ["t.>"], ...memory });
  await other.call("STREAM.CREATE.T", { name: "T", subjects: ["t.>", "exported.>"], no_ack: true });
  await office.call("STREAM.CREATE.S", { name: "S", subjects: ["s"], ...memory });
  for (const text of "123") await office.nc.request("s", text, PATIENT);
  const config = { durable_name: "c", ack_policy: "explicit" };
  await office.call("CONSUMER.CREATE.S.c", { stream_name: "S", config });
  const url = `nats://a:pw@127.0.0.1:${server.inner.leafPort}`;
  const leaf = isAtLeaf ? await start(t, { leafnodes: { remotes: [{ url }] } }) : null;
  if (leaf) await until("the link", () => leaf.log.some((line) => /Connected leaf/.test(line)));
  const a = leaf ? await leaf.server.connect() : (await logIn("a")).nc;
  const stored = async () =>
    Promise.all([office, other].map(async (api) => (await api.subjects("T")).map(([s]) => s)));
  return { server, office, a, stored };
}

const REQUESTS = [
  ["t.a.level", "4.2"],
  ["$JS.hub.API.STREAM.INFO.T", ""],
  ["$JS.hub.API.STREAM.INFO.MISSING", ""],
  ["$JS.hub.API.DIRECT.GET.S", '{"seq":1}'],
  ["$JS.hub.API.DIRECT.GET.S", '{"seq":9}'],
  ["$JS.hub.API.DIRECT.GET.S", '{"seq":1,"batch":2}'],
  ["$JS.hub.API.CONSUMER.MSG.NEXT.S.c", "1"],
  ["$JS.ACK.S.c.1.1.1.1.0", "+ACK"],
  ["$SYS.REQ.ACCOUNT.PING.CONNZ", ""],
  ["other.INFO", ""],
] as const;

for (const isAtLeaf of [false, true])
  test(`subscribers get the answers to a ${isAtLeaf ? "leaf node" : "client"}, and streams do not`, async (t) => {
    const { server, office, a, stored } = await hub(t, isAtLeaf);
    let answers = 0;
    for (const subject of ["t.b.>", "exported.>"])
      office.nc.subscribe(subject, { callback: () => void answers++ });
    await office.nc.flush();
    await a.request("$JS.hub.API.INFO", "", PATIENT);
    for (const reply of ["t.b.level", "exported.level"])
      for (const [subject, body] of REQUESTS) {
        const before = answers;
        a.publish(subject, body, { reply });
        await until(`the answer to ${subject}`, () => answers > before);
      }
    deepEqual(await stored(), [["t.a.level"], ["t.a.level"]]);
    ok([...server.inner.engine.limits.reached].some(({ bound }) => bound === "foreign_reply"));
  });

test("a stream stores an answer on the requester's own subject, and any answer of a service", async (t) => {
  const { office, a, stored } = await hub(t);
  office.nc.subscribe("service", { callback: (_, request) => void request.respond("done") });
  await office.nc.flush();
  a.publish("$JS.API.INFO", "", { reply: "t.a.api" });
  a.publish("other.INFO", "", { reply: "t.a.import" });
  a.publish("service", "", { reply: "t.b.service" });
  office.nc.publish("$JS.API.INFO", "", { reply: "t.b.office" });
  await until("four answers", async () => (await stored())[0]?.length === 4);
  deepEqual((await stored())[0], ["t.a.api", "t.a.import", "t.b.office", "t.b.service"]);
});

test("a stream of inboxes stores no answer to a login that may not publish there", async (t) => {
  const { office, a } = await hub(t);
  await office.call("STREAM.CREATE.I", { name: "I", subjects: ["_INBOX.kept.>"], no_ack: true });
  const answers = a.subscribe("_INBOX.kept.a");
  a.publish("t.a.level", "4.2", { reply: "_INBOX.kept.a" });
  await until("the answer", () => answers.getReceived() === 1);
  deepEqual(await office.subjects("I"), []);
});

test("a login cannot have a consumer or a backup delivered into another's stored subject", async (t) => {
  const api = new JetStreamApi((await hub(t)).a, PATIENT);
  const create = (name: string, deliver_subject: string) =>
    api.call<{ name: string }>(`CONSUMER.CREATE.S.${name}`, {
      stream_name: "S",
      config: { name, deliver_subject },
    });
  await rejects(create("foreign", "t.b.level"), /may not subscribe/);
  await rejects(api.call("STREAM.SNAPSHOT.T", { deliver_subject: "t.b.level" }), /deliver subject/);
  equal((await create("own", "t.a.copy")).name, "own");
  equal((await create("unstored", "fleet.deliver.pump-1")).name, "unstored");
});
