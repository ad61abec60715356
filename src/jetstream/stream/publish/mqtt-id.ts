/** Keeps the QoS 2 messages of different nats-server MQTT brokers from passing as duplicates. */
import { setHeader } from "../../../core/index.ts";
import type { Inbound } from "../../base/host.ts";
import { replyOf } from "../../base/messaging.ts";
import type { Publication } from "./publication.ts";

const QOS_2_ID = /^q2-\d+$/;
const BROKER = /^\$MQTT\.JSA\.(\w+)\./;

/**
 * nats-server numbers these messages by a sequence of its own store, so two leaf nodes use the same
 * IDs. Its reply subject names the server, which makes the ID unique.
 */
export function qualifyMqttId(pub: Publication, message: Inbound): void {
  const { msgId } = pub.headers;
  const broker = QOS_2_ID.test(msgId) ? BROKER.exec(replyOf(message))?.[1] : undefined;
  if (broker !== undefined)
    pub.editHeader((block) => setHeader(block, "Nats-Msg-Id", `${msgId}-${broker}`));
}
