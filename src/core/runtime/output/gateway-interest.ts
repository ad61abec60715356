/** Writes the local cluster's interest on inbound gateway connections. */
import { type Latin1, latin1ToUtf8 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { GatewayEntry } from "../../model/interest/gateway-interest.ts";
import type { Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";
import { traceOperation } from "../log/protocol-trace.ts";
import { send } from "./send.ts";
import { mayAnnounce } from "./server-limits.ts";

/** Announces the changes in an account. Plain interest waits until the account's list has begun. */
export function announceToGateways(engine: OutputHost, account: Account): void {
  account.interest.gateways?.announce((entry) => {
    for (const link of engine.cluster.gateways.inbound) {
      if (entry.isQueue || link.gateway?.announced.has(account) === true)
        writeGatewayInterest(engine, link, account, entry);
    }
  });
}

export function writeGatewayInterest(
  engine: OutputHost,
  link: Link,
  account: Account,
  { key, isQueue, isAnnounced }: GatewayEntry,
): void {
  const head = `RS${isAnnounced ? "+" : "-"} ${account.wireName} `;
  const weight = isQueue && isAnnounced ? " 1" : "";
  const subject = (isQueue ? key.slice(0, key.indexOf(" ")) : key) as Latin1;
  const length = head.length - "RS+ ".length + key.length + weight.length;
  if (!mayAnnounce(engine, link, account, subject, length)) return;
  send(engine, link, head, key, `${weight}\r\n`);
  if (engine.options.trace)
    traceOperation(engine, link, "->>", latin1ToUtf8(`${head}${key}${weight}` as Latin1));
}
