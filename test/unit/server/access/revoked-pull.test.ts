/** A pull request through an import ends when the exporter revokes the importer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { activationToken } from "../../auth/tokens.ts";
import { Operator, request, seconds, user } from "../operators.ts";
import { until } from "../peers.ts";

const NEXT = "$JS.API.CONSUMER.MSG.NEXT.S.*";
const UNLIMITED = { subs: -1, data: -1, payload: -1, imports: -1, exports: -1, conn: -1 };
const LIMITS = { ...UNLIMITED, wildcards: true, mem_storage: -1, streams: -1, consumer: -1 };
const EXPORT = { type: "service", subject: NEXT, response_type: "Stream", token_req: true };

test("a revoked importer's pull request gets and consumes nothing, and another's goes on", async (t) => {
  const operator = new Operator();
  const exporter = operator.account({ limits: LIMITS, exports: [EXPORT] });
  const [revoked, kept] = [operator.account(), operator.account()];
  for (const importer of [revoked, kept]) {
    const token = activationToken(exporter, importer.public, { kind: "service", subject: NEXT });
    const imports = [{ type: "service", account: exporter.public, subject: NEXT, token }];
    operator.preload.set(importer.public, operator.token(importer, { imports }));
  }
  const { server } = await operator.start(t, { jetstream: { storeDir: directory() } });
  const owner = await user(t, server, exporter);
  await request(
    owner,
    "$JS.API.STREAM.CREATE.S",
    '{"name":"S","subjects":["s"],"storage":"memory"}',
  );
  const pull = async (account: typeof kept, name: string) => {
    const config = { stream_name: "S", config: { durable_name: name, ack_policy: "none" } };
    await request(owner, `$JS.API.CONSUMER.CREATE.S.${name}`, JSON.stringify(config));
    const peer = await user(t, server, account);
    peer.send(`SUB in 1\r\nPUB ${NEXT.replace("*", name)} in 13\r\n{"batch":100}\r\nPING\r\n`);
    await peer.until(/PONG/);
    return peer;
  };
  const [first, second] = [await pull(revoked, "revoked"), await pull(kept, "kept")];
  await request(owner, "s", "before");
  await Promise.all([first.until(/before/), second.until(/before/)]);

  const exports = [{ ...EXPORT, revocations: { [revoked.public]: seconds() + 60 } }];
  const system = await user(t, server, operator.system);
  const update = `$SYS.REQ.ACCOUNT.${exporter.public}.CLAIMS.UPDATE`;
  assert.match(
    await request(system, update, operator.token(exporter, { limits: LIMITS, exports })),
    /jwt updated/,
  );
  const importer = server.inner.engine.account(revoked.public);
  await until(
    "the import has gone",
    () => importer.spec?.imports.every(({ account }) => account !== exporter.public) === true,
  );
  await request(owner, "s", "after");
  await second.until(/after/);
  const info = JSON.parse(await request(owner, "$JS.API.CONSUMER.INFO.S.revoked"));
  assert.equal(info.num_pending, 1);
  first.received = first.received.replaceAll("PONG", "");
  first.send("PING\r\n");
  assert.doesNotMatch(await first.until(/PONG/), /after/);
});
