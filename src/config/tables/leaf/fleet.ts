/** The option table of a remote's `fleet`. */
import { withName } from "../../../core/index.ts";
import { isPublicNkey } from "../../checks/nkey-format.ts";
import {
  DEFAULT_COMMAND_SUBJECTS,
  deviceNameFault,
  type FleetOptions,
} from "../../fleet-options.ts";
import { asWritten, quote } from "../../language/value.ts";
import { subjectList } from "../permissions.ts";
import { ownSize } from "../quantities.ts";
import { defaultsOf, defineSchema, type Kind, readBlock, type Row } from "../rows.ts";
import { dataFolder, flag, oneOf, text, textList } from "../value-readers.ts";

const row = <T>(kind: Kind<T>, fallback: T, doc: string): Row<T, FleetOptions> => ({
  aliases: [],
  kind,
  fallback,
  reload: "hot",
  doc,
});

const configKeys: Kind<readonly string[]> = {
  label: "list of text",
  read(node, reading, name) {
    const keys = textList("config_keys").read(node, reading, name);
    if (keys?.every((key) => isPublicNkey(key)) !== false) return keys;
    // The value is not shown, because it may be the secret key.
    return reading.error(node, 'config_keys takes the public keys that "frond fleet key" prints');
  },
};

const FLEET = defineSchema<FleetOptions>({
  name: "leafnodes.fleet",
  computed: {},
  rows: {
    name: row<string | null>(
      text,
      null,
      "The device's name. Defaults to the name in its JWT, its user name or its public nkey, or else to `server_name`.",
    ),
    subjects: row(
      subjectList,
      DEFAULT_COMMAND_SUBJECTS,
      "The subjects of the device's commands. `{{name()}}` stands for its name.",
    ),
    store: row(
      oneOf(["file", "memory"], "fleet store must be file or memory"),
      "file",
      "Where commands wait for their subscriber.",
    ),
    dir: row<string | null>(
      dataFolder,
      null,
      "The directory, which several devices may share. Defaults to `fleet` in `store_dir`, or in the working directory.",
    ),
    max_bytes: row(
      ownSize,
      64 * 2 ** 20,
      "While the waiting commands and results have this size, further commands stay at the hub. 0 means no limit.",
    ),
    strip_prefix: row(
      flag,
      false,
      "Delivers `commands.NAME.lamp.set` to local programs as `lamp.set`.",
    ),
    requests_only: row(flag, false, "Discards and counts commands that are not requests."),
    config_keys: row(
      configKeys,
      [],
      "The public keys that may replace the file with this option, by a signed `frond.config` request. Only `frond-server` supports it.",
    ),
  },
  finish({ name, subjects }, node, reading) {
    const fault = name === null ? null : deviceNameFault(name);
    if (fault !== null) reading.error(node, fault);
    if (subjects.includes(">"))
      reading.error(
        node,
        'fleet subjects must not be ">": the device would drop all live messages of the hub',
      );
    if (subjects.length === 0) reading.error(node, "fleet subjects must not be empty");
    for (const subject of subjects.filter((one) => withName(one, "a")?.includes("{{")))
      reading.error(
        node,
        `the only placeholder in fleet subjects is {{name()}}, got ${quote(subject)}`,
      );
  },
});

export const fleet: Kind<FleetOptions | null> = {
  label: "boolean or block",
  schema: FLEET,
  read(node, reading) {
    const { value } = node;
    if (value.kind === "boolean") return value.value ? defaultsOf(FLEET) : null;
    if (value.kind === "map") return readBlock(FLEET, node, reading);
    return reading.error(node, `fleet must be true, false or a block, got ${asWritten(node)}`);
  },
};
