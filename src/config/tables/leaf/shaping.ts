/** The rows for slow and metered links, which remotes, `leafnodes` and its `spools` share. */
import { NO_SHAPING, type Shaping } from "../../../core/index.ts";
import type { ShapingOverrides } from "../../spool-options.ts";
import { subjectList } from "../permissions.ts";
import { bandwidth, delay } from "../quantities.ts";
import type { Rows } from "../rows.ts";

const HOT = { aliases: [], reload: "hot" } as const;

/** `peer` names the other end in the descriptions. */
export const shapingRows = (peer: string): Rows<Shaping> => ({
  urgent: {
    ...HOT,
    kind: subjectList,
    fallback: NO_SHAPING.urgent,
    doc: `Subjects whose messages overtake all others that wait for ${peer}. Only Frond.`,
  },
  linger: {
    ...HOT,
    kind: delay,
    fallback: NO_SHAPING.linger,
    doc: `How long messages for ${peer} are collected, to be compressed together. If it is not set, a busy spool's messages for a stream wait up to 20 ms. Only Frond.`,
  },
  max_bandwidth: {
    ...HOT,
    kind: bandwidth,
    fallback: NO_SHAPING.maxBandwidth,
    doc: `Bytes per second sent to ${peer}, after compression. 0 means no limit. Only Frond.`,
  },
});

const OVERRIDE = {
  ...HOT,
  fallback: null,
  doc: "Replaces the value in `leafnodes` for this leaf node.",
};

export const SHAPING_OVERRIDES = {
  urgent: { ...OVERRIDE, kind: subjectList },
  linger: { ...OVERRIDE, kind: delay },
  max_bandwidth: { ...OVERRIDE, kind: bandwidth },
} satisfies Rows<ShapingOverrides>;
