/** The table of the `websocket` block. */
import { singleUser } from "./authorization.ts";
import { parseDuration } from "../../core/bytes/duration.ts";
import { duration, flag, port, record, text, textList } from "./value-readers.ts";
import type { SimpleAuthorizationOptions, WebSocketOptions } from "../options.ts";
import { type Kind, block, defineSchema, type Schema } from "./rows.ts";
import { ANY_HOST, listenDirective } from "./leaf/leafnodes.ts";
import { tlsRow } from "./tls.ts";
import { typeName } from "../language/value.ts";

const handshakeTimeout: Kind<number> = {
  label: "seconds or duration",
  read(node, reading) {
    const { value } = node;
    if (value.kind === "integer") return Number(value.value) * (node.path === null ? 1000 : 1);
    if (value.kind !== "string") {
      const got = typeName(node);
      return reading.error(node, `error parsing handshake timeout: unsupported type ${got}`);
    }
    const millis = parseDuration(value.text);
    return typeof millis === "number" ? millis : reading.error(node, millis.fault);
  },
};

/** A number of seconds. Any other type of value means one second. */
const simpleTimeout: Kind<number> = {
  label: "seconds",
  read(node) {
    const { value } = node;
    const scale = node.path === null ? 1000 : 1;
    return value.kind === "integer" || value.kind === "float" ? Number(value.value) * scale : 1000;
  },
};

const headerValue: Kind<string> = {
  label: "text",
  read: (node, reading, key) =>
    node.value.kind === "string"
      ? node.value.text
      : reading.error(node, `error parsing header key ${key}: unsupported type ${typeName(node)}`),
};

const cookie = (what: string) =>
  ({
    aliases: [],
    kind: text,
    fallback: null,
    reload: "restart",
    doc: `The cookie that holds the ${what}.`,
  }) as const;

/** The `authorization` table of a listener. `client` names its clients, with an article. */
export const simpleAuthorization = (
  listener: string,
  client: string,
): Schema<SimpleAuthorizationOptions> =>
  defineSchema<SimpleAuthorizationOptions>({
    name: `${listener}.authorization`,
    computed: {},
    rows: {
      ...singleUser("restart"),
      token: {
        aliases: [],
        kind: text,
        fallback: "",
        reload: "restart",
        doc: "A shared secret that clients send instead of a user name.",
      },
      timeout: {
        aliases: [],
        kind: simpleTimeout,
        fallback: null,
        reload: "restart",
        doc: `Time for ${client} client to authenticate.`,
      },
    },
  });

export const WEBSOCKET = defineSchema<WebSocketOptions>({
  name: "websocket",
  computed: {},
  directives: { listen: listenDirective() },
  notMap: (node) => `Expected websocket to be a map, got ${typeName(node)}`,
  rows: {
    host: {
      aliases: ["net"],
      kind: text,
      fallback: ANY_HOST,
      reload: "restart",
      doc: "The interface that accepts WebSocket connections.",
    },
    port: {
      aliases: [],
      kind: port,
      fallback: 0,
      reload: "restart",
      doc: "The port for WebSocket connections. -1 picks a free port, and 0 disables it.",
    },
    advertise: {
      aliases: [],
      kind: text,
      fallback: null,
      reload: "restart",
      doc: "The `host[:port]` advertised to WebSocket clients.",
    },
    no_tls: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Allow WebSocket without TLS.",
    },
    tls: tlsRow("TLS settings for WebSocket connections. Required unless `no_tls` is set."),
    same_origin: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Reject requests whose `Origin` header names another server.",
    },
    allowed_origins: {
      aliases: ["allowed_origin", "allow_origins", "allow_origin", "origins", "origin"],
      kind: textList("allowed origins"),
      fallback: [],
      reload: "restart",
      doc: "If set, reject requests whose `Origin` header is not in this list.",
    },
    handshake_timeout: {
      aliases: [],
      kind: handshakeTimeout,
      fallback: 0,
      reload: "restart",
      doc: "Timeout for the HTTP upgrade request. 0 means 10 s. If it is set, the TLS handshake gets at least as long.",
    },
    compression: {
      aliases: ["compress"],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Allow per-message compression.",
    },
    authorization: {
      aliases: ["authentication"],
      kind: block(simpleAuthorization("websocket", "a WebSocket")),
      fallback: null,
      reload: "restart",
      doc: "Credentials for WebSocket clients, replacing the top-level ones.",
    },
    jwt_cookie: cookie("user JWT"),
    user_cookie: cookie("user name"),
    pass_cookie: cookie("password"),
    token_cookie: cookie("token"),
    no_auth_user: {
      aliases: [],
      kind: text,
      fallback: null,
      reload: "restart",
      doc: "The user assumed for WebSocket clients that send no credentials.",
    },
    headers: {
      aliases: [],
      kind: record(
        headerValue,
        (node) => `error parsing headers: unsupported type ${typeName(node)}`,
      ),
      fallback: {},
      reload: "restart",
      doc: "Extra HTTP headers for the upgrade response.",
    },
    ping_interval: {
      aliases: [],
      kind: duration("ping_interval"),
      fallback: null,
      reload: "restart",
      doc: "Interval between pings to WebSocket clients. Defaults to the top-level value.",
    },
  },
});
