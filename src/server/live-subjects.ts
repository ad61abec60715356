/** Tells the interest of clients from that of the server's own features, which recover from a lost message. */
import type { Latin1, Link } from "../core/index.ts";

const RECOVERABLE = [
  // Requests to the server's own services end in a timeout for their sender.
  /^\$(SYS\.REQ|JS\.([^.]+\.)?API)\./,
  // A consumer, or the spool of a leaf node below, repeats a message whose acknowledgement is lost.
  /^\$JS\.ACK\./,
  /^_INBOX[^~]*\.~\w{10}\.>$/,
  // MQTT brokers manage their sessions on these. A client's filter has an entry of its own.
  /^\$MQTT\.(JSA\.|sess\.|sub\.|takeover$)/,
];
const MQTT_RETAINED = "$MQTT.rmsgs.>";
const MQTT_COPY = /^\$MQTT\.msgs\./;

export function isLiveSubject(link: Link, subject: Latin1): boolean {
  // Only another broker sends retained messages, and it subscribes to them too.
  if (subject === MQTT_RETAINED) return link.subs?.has(subject) === true;
  if (RECOVERABLE.some((pattern) => pattern.test(subject))) return false;
  const subs = link.account.sublist.match(subject, []);
  return (
    !subs.some((sub) => sub.link.handlers?.isIdleInbox(subject)) && !isMqttCommand(link, subject)
  );
}

/** An MQTT filter also subscribes to the stored copies, and with `#` to the level above. */
function isMqttCommand(link: Link, subject: Latin1): boolean {
  const topic = subject.replace(MQTT_COPY, "");
  if (![topic, `${topic}.>`].some((one) => link.leaf?.intake?.covers(one as Latin1))) return false;
  if (topic !== subject) return true;
  const subs = link.account.sublist.match(subject, []);
  return subs.every((sub) => sub.link === link || sub.link.codec !== null);
}
