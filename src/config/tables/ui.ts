/** The option table of `ui`, which configures the dashboard. */
import type { UiOptions } from "../options.ts";
import { defineSchema, type Kind } from "./rows.ts";
import { flag, integer, text, textList } from "./value-readers.ts";

const token: Kind<string> = {
  label: text.label,
  read(node, reading, key) {
    const value = text.read(node, reading, key);
    return value === "" ? reading.error(node, "ui token cannot be empty") : value;
  },
};

const pages: Kind<number> = {
  label: integer.label,
  read(node, reading, key) {
    const value = integer.read(node, reading, key);
    if (value === undefined || value >= 0) return value;
    return reading.error(node, "ui max_pages cannot be negative");
  },
};

export const UI_DEFAULTS: UiOptions = {
  token: null,
  maxPages: 16,
  keepHistory: false,
  messages: false,
  hosts: [],
};

export const UI = defineSchema<UiOptions>({
  name: "ui",
  computed: {},
  rows: {
    token: {
      aliases: [],
      kind: token,
      fallback: UI_DEFAULTS.token,
      reload: "hot",
      doc: "The secret for disabling, enabling and reconnecting remotes. Without it the dashboard is read-only.",
    },
    max_pages: {
      aliases: [],
      kind: pages,
      fallback: UI_DEFAULTS.maxPages,
      reload: "hot",
      doc: "The most dashboard pages that may be open at once. 0 turns the dashboard off.",
    },
    keep_history: {
      aliases: [],
      kind: flag,
      fallback: UI_DEFAULTS.keepHistory,
      reload: "hot",
      doc: "Record events and detailed charts of all links also while no page is open.",
    },
    messages: {
      aliases: [],
      kind: flag,
      fallback: UI_DEFAULTS.messages,
      reload: "hot",
      doc: "Let NATS users log in to watch subjects and read spools, streams and buckets.",
    },
    hosts: {
      aliases: [],
      kind: textList("ui hosts"),
      fallback: UI_DEFAULTS.hosts,
      reload: "hot",
      doc: "Host names under which plain HTTP reaches the dashboard and Frond's own endpoints on a loopback port, and shows other servers.",
    },
  },
});
