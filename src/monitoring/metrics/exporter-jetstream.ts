/** The `jetstream_*` metrics, with the names, labels and units of `prometheus-nats-exporter`. */
import type { Task } from "../../core/index.ts";
import { jsz } from "../endpoints/jsz.ts";
import { seconds } from "../formats.ts";
import type { JsonObject } from "../json.ts";
import { type Labels, numberIn, objectIn, objectsIn, type Scrape, textIn } from "./scrape.ts";

export function* jetStreamMetrics(scrape: Scrape): Task {
  const report = yield* jsz(scrape.state, { ...scrape.jsz, config: true, limit: -1 });
  const config = objectIn(report, "config");
  // These are the values for a server without a JetStream cluster.
  const server = {
    server_name: scrape.state.engine.options.serverName,
    cluster: "",
    domain: textIn(config, "domain"),
    meta_leader: "",
    is_meta_leader: "true",
  };
  scrape.add("jetstream_server", scrape.labels(server), {
    jetstream_disabled: numberIn(report, "disabled"),
    max_memory: numberIn(config, "max_memory"),
    max_storage: numberIn(config, "max_storage"),
    total_streams: numberIn(report, "streams"),
    total_consumers: numberIn(report, "consumers"),
    total_messages: numberIn(report, "messages"),
    total_message_bytes: numberIn(report, "bytes"),
  });
  for (const account of objectsIn(report, "account_details")) {
    const [name, id] = [textIn(account, "name"), textIn(account, "id")];
    const labels = { ...server, account: name, account_name: name, account_id: id };
    scrape.add("jetstream_account", scrape.labels(labels), {
      max_memory: numberIn(account, "reserved_memory"),
      max_storage: numberIn(account, "reserved_storage"),
      memory_used: numberIn(account, "memory"),
      storage_used: numberIn(account, "storage"),
    });
    yield;
    for (const stream of objectsIn(account, "stream_detail")) {
      yield* streamMetrics(scrape, labels, stream);
    }
  }
}

function* streamMetrics(scrape: Scrape, account: Labels, stream: JsonObject): Task {
  const [state, config] = [objectIn(stream, "state"), objectIn(stream, "config")];
  const labels = {
    ...account,
    stream_name: textIn(stream, "name"),
    stream_leader: scrape.state.engine.options.serverName,
    is_stream_leader: "true",
    stream_raft_group: "",
  };
  scrape.add("jetstream_stream", scrape.labels(labels), {
    total_messages: numberIn(state, "messages"),
    total_bytes: numberIn(state, "bytes"),
    first_seq: numberIn(state, "first_seq"),
    last_seq: numberIn(state, "last_seq"),
    consumer_count: numberIn(state, "consumer_count"),
    subject_count: numberIn(state, "num_subjects"),
    limit_bytes: numberIn(config, "max_bytes"),
    limit_messages: numberIn(config, "max_msgs"),
  });
  yield;
  const mirrors = stream["mirror"] === undefined ? [] : [objectIn(stream, "mirror")];
  yield* originMetrics(scrape, labels, "mirror", mirrors);
  yield* originMetrics(scrape, labels, "source", objectsIn(stream, "sources"));
  for (const consumer of objectsIn(stream, "consumer_detail")) {
    addConsumer(scrape, labels, consumer);
    yield;
  }
}

/** Sources that differ only in their filters have equal labels, so their lag is summed. */
function* originMetrics(
  scrape: Scrape,
  stream: Labels,
  kind: "mirror" | "source",
  origins: readonly JsonObject[],
): Task {
  const byLabels = new Map<string, { lag: number; active_duration_ns: number }>();
  for (const origin of origins) {
    const external = objectIn(origin, "external");
    const labels = scrape.labels({
      ...stream,
      [`${kind}_name`]: textIn(origin, "name"),
      [`${kind}_api`]: textIn(external, "api"),
      [`${kind}_deliver`]: textIn(external, "deliver"),
    });
    const before = byLabels.get(labels);
    byLabels.set(labels, {
      lag: (before?.lag ?? 0) + numberIn(origin, "lag"),
      active_duration_ns: Math.max(before?.active_duration_ns ?? -1, numberIn(origin, "active")),
    });
    yield;
  }
  for (const [labels, values] of byLabels) {
    scrape.add(`jetstream_stream_${kind}`, labels, values);
    yield;
  }
}

function addConsumer(scrape: Scrape, stream: Labels, consumer: JsonObject): void {
  const [delivered, floor] = [objectIn(consumer, "delivered"), objectIn(consumer, "ack_floor")];
  const age = (of: JsonObject): number | null => {
    const last = textIn(of, "last_active");
    return last === "" ? null : seconds(Date.parse(textIn(consumer, "ts")) - Date.parse(last));
  };
  const labels = scrape.labels({
    ...stream,
    consumer_name: textIn(consumer, "name"),
    consumer_leader: "",
    is_consumer_leader: "true",
    consumer_desc: textIn(objectIn(consumer, "config"), "description"),
  });
  scrape.add("jetstream_consumer", labels, {
    delivered_consumer_seq: numberIn(delivered, "consumer_seq"),
    delivered_stream_seq: numberIn(delivered, "stream_seq"),
    ack_floor_consumer_seq: numberIn(floor, "consumer_seq"),
    ack_floor_stream_seq: numberIn(floor, "stream_seq"),
    num_ack_pending: numberIn(consumer, "num_ack_pending"),
    num_redelivered: numberIn(consumer, "num_redelivered"),
    num_waiting: numberIn(consumer, "num_waiting"),
    num_pending: numberIn(consumer, "num_pending"),
    last_delivery_seconds: age(delivered),
    last_ack_seconds: age(floor),
  });
}
