/** The table of the `gateway` block. */
import { display, typeName } from "../language/value.ts";
import type { GatewayOptions, RemoteGatewayOptions } from "../options.ts";
import { serverAuthorization } from "./cluster.ts";
import { duration, flag, integer, port, text } from "./value-readers.ts";
import { ANY_HOST, listenDirective, writeTimeout } from "./leaf/leafnodes.ts";
import { block, defineSchema, type Kind, readBlock, type Row } from "./rows.ts";
import { TLS_BETWEEN_SERVERS, tlsBlockOf } from "./tls.ts";
import { serverUrls } from "./url-list.ts";

const row = <T, B>(
  kind: Kind<T>,
  fallback: T,
  doc: string,
  ...aliases: readonly string[]
): Row<T, B> => ({ aliases, kind, fallback, reload: "restart", doc });

const tlsRow = <B>(doc: string): Row<GatewayOptions["tls"], B> => ({
  ...row<GatewayOptions["tls"], B>(tlsBlockOf(TLS_BETWEEN_SERVERS), null, doc),
  reload: "hot",
});

const gatewayName: Kind<string> = {
  label: "text",
  read(node, reading, key) {
    const name = text.read(node, reading, key);
    if (!name?.includes(" ")) return name;
    return reading.error(node, "gateway name cannot contain spaces");
  },
};

const urls = serverUrls("gateway", 0, "Expected urls to be an array or string");

const REMOTE = defineSchema<RemoteGatewayOptions>({
  name: "gateway.gateways",
  computed: {},
  directives: {
    url: {
      aliases: [],
      label: urls.label,
      reload: "restart",
      doc: "One more URL of that cluster.",
      apply(draft, node, reading, key) {
        draft.urls = [...draft.urls, ...(urls.read(node, reading, key) ?? [])];
      },
    },
  },
  rows: {
    name: row(text, "", "The name of the other cluster."),
    urls: row(
      urls,
      [],
      "Gateway URLs of its servers. One is enough, as the others are discovered.",
    ),
    tls: tlsRow("TLS settings for connections to it, in place of those of the `gateway` block."),
  },
});

const remotes: Kind<readonly RemoteGatewayOptions[]> = {
  label: "list of gateways",
  schema: REMOTE,
  read(node, reading) {
    if (node.value.kind !== "array")
      return reading.error(node, `Expected gateways field to be an array, got ${typeName(node)}`);
    return node.value.items.flatMap((item) => {
      if (item.value.kind === "map") return readBlock(REMOTE, item, reading) ?? [];
      reading.error(item, `Expected gateway entry to be a map/struct, got ${display(item)}`);
      return [];
    });
  },
};

export const GATEWAY = defineSchema<GatewayOptions>({
  name: "gateway",
  computed: {},
  directives: { listen: listenDirective() },
  notMap: (node) => `Expected gateway to be a map, got ${typeName(node)}`,
  rows: {
    name: row(gatewayName, null, "The name of this cluster. It must equal `cluster.name`, if set."),
    host: row(text, ANY_HOST, "The interface that accepts gateways.", "net"),
    port: row(port, 0, "The port for gateways, usually 7222. -1 picks a free port."),
    authorization: row(
      serverAuthorization("Gateway"),
      null,
      "The user name and password that other clusters must send. They are also sent to URLs that have none.",
    ),
    tls: tlsRow("TLS settings for gateways. Both sides verify the other's certificate."),
    advertise: row(text, null, "The `host[:port]` advertised to other clusters."),
    connect_retries: row(integer, 0, "Number of retries when connecting to a discovered cluster."),
    connect_backoff: row(flag, false, "Double the delay after each failed attempt, up to 30 s."),
    gateways: row(remotes, [], "The clusters to connect to. An entry for this cluster is ignored."),
    reject_unknown_cluster: row(
      flag,
      false,
      "Refuse clusters that are not in `gateways`.",
      "reject_unknown",
    ),
    write_deadline: row(duration("write_deadline"), null, "Timeout for a write to a gateway."),
    write_timeout: row(
      writeTimeout,
      "default",
      "Whether to close a gateway or retry when a write exceeds `write_deadline`.",
    ),
  },
});

export const gateway: Kind<GatewayOptions> = block(GATEWAY);
