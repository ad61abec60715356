/** `/metrics`: the text format, the exporter's names, and the options of a scrape. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { labelSet, MetricsWriter } from "../../../src/core/bytes/prometheus.ts";
import { samplesOf } from "../../support/prometheus.ts";
import { Fixture, remote, START } from "./fixtures.ts";

const scrape = (f: Fixture, query = "") => samplesOf(f.ask(`/metrics?${query}`).body);

test("the writer groups samples by metric and leaves out unknown values", () => {
  const out = new MetricsWriter();
  out.metric("a_total", "counter", "Help.").add(labelSet({ x: 1 }), 2);
  out.metric("b", "gauge").add(labelSet({}), Infinity);
  out.metric("c", "gauge").add("", null);
  out.metric("a_total", "counter").add(labelSet({ x: 2 }), true);
  assert.equal(
    out.text(),
    '# HELP a_total Help.\n# TYPE a_total counter\na_total{x="1"} 2\na_total{x="2"} 1\n' +
      "# TYPE b gauge\nb +Inf\n",
  );
});

test("a scrape has the exporter's names and labels", () => {
  const f = new Fixture();
  f.send(f.client(), "SUB a 1\r\nPUB a 5\r\nhello\r\n");
  const link = f.leaf({ user: "A/edge" });
  f.send(link, "LS+ one\r\nLMSG up 3\r\nabc\r\n");
  const m = scrape(f);
  const id = { server_id: "NSERVER" };
  assert.equal(m.value("gnatsd_varz_in_bytes", id), 8);
  assert.equal(m.value("gnatsd_varz_start"), START);
  assert.equal(m.value("gnatsd_varz_server_name", { value: "mon" }), 1);
  assert.equal(m.value("gnatsd_varz_leaf_port"), undefined);
  assert.equal(m.value("gnatsd_connz_in_msgs", id), 2);
  assert.equal(m.value("gnatsd_healthz_status_value", { value: "ok" }), 1);
  assert.equal(m.value("gnatsd_accstatz_received_bytes", { account: "A" }), 3);
  assert.equal(m.value("jetstream_server_jetstream_disabled"), 1);
  assert.equal(m.value("frond_event_loop_delay_max_seconds"), 0.25);
  const peer = { ip: "127.0.0.1", port: String(link.port), name: "edge" };
  assert.deepEqual(m.named("gnatsd_leafz_conn_in_bytes"), [
    { labels: { ...id, account: "A", account_id: "A", ...peer }, value: 3 },
  ]);
});

test("connection sums cover more than one page of /connz", () => {
  const f = new Fixture();
  for (let i = 0; i < 1100; i++) f.send(f.client(), "SUB a 1\r\n");
  assert.equal(scrape(f).value("gnatsd_connz_subscriptions"), 1100);
  assert.equal(scrape(f, "connz_detailed=1").named("gnatsd_connz_rtt").length, 1100);
});

test("a remote that is down keeps its series, and its labels hold no login", () => {
  const f = new Fixture();
  const traffic = { inMsgs: 1, inBytes: 2, outMsgs: 3, outBytes: 4 };
  const configuredUrls = ["tls://ann:xxxxx@hub:7422"];
  f.remotes = [
    remote({ changed: START - 90_000, attempts: 7, flaps: 2, dropped: 5, traffic, configuredUrls }),
    remote({ id: 2, state: "disabled" }),
  ];
  const m = scrape(f);
  const labels = { server_name: "mon", remote: "1", account: "$G", url: "tls://hub:7422" };
  assert.deepEqual(m.named("frond_link_up")[0], { labels, value: 0 });
  const names = ["change_age_seconds", "attempts", "flaps_total", "dropped_messages_total"];
  assert.deepEqual(
    [...names, "out_bytes_total", "rtt_seconds"].map((name) =>
      m.value(`frond_link_${name}`, labels),
    ),
    [90, 7, 2, 5, 4, undefined],
  );
  assert.equal(m.value("frond_link_state", { remote: "1", state: "waiting" }), 1);
  assert.equal(m.value("frond_link_enabled", { remote: "2" }), 0);
});

test("names from peers stay inside their label", () => {
  const f = new Fixture();
  const name = 'a"} 1\nforged{x="\\\u001b[2J';
  f.client({ name });
  f.leaf({ user: "A/edge", name });
  const m = scrape(f, "connz_detailed=1");
  const shown = name.replace("\u001b", "\\x1b");
  assert.equal(m.value("gnatsd_leafz_info", { name: shown }), 1);
  assert.equal(m.value("gnatsd_connz_in_msgs", { name: shown, kind: "Client" }), 0);
  assert.deepEqual(m.named("forged"), []);
});

test("the exporter's flags are query parameters, and bad ones are refused", () => {
  const f = new Fixture();
  const m = scrape(f, "prefix=nats&use_internal_server_name=true");
  assert.equal(m.value("nats_varz_connections", { server_id: "mon" }), 0);
  assert.equal(m.value("nats_server_total_streams"), 0);
  assert.equal(m.value("frond_heap_limit_bytes"), 4096);
  for (const query of ["prefix=a%0Ab", "prefix=1a", `prefix=${"a".repeat(65)}`, "jsz=some"]) {
    const { status, body } = f.ask(`/metrics?${query}`);
    assert.deepEqual([status, body.split(" ")[0]], [400, query.split("=")[0]]);
  }
});

test("with leafz=names a reconnect makes no new series, and leafz=none omits each link's series", () => {
  const f = new Fixture();
  const series = (query: string): string[] =>
    f.ask(`/metrics?${query}`).body.match(/^\w+\{.*\bname="edge".*\}/gm) ?? [];
  const first = f.leaf({ user: "A/edge" });
  const [all, names] = [series(""), series("leafz=names")];
  assert.deepEqual([all.length, names.length, series("leafz=none").length], [13, 13, 0]);
  f.engine.close(first, "Client Closed");
  f.leaf({ user: "A/edge" });
  assert.equal(series("").filter((one) => !all.includes(one)).length, 13);
  assert.deepEqual(series("leafz=names"), names);
  assert.equal(scrape(f, "leafz=none").value("gnatsd_leafz_conn_nodes_total"), 1);
});
