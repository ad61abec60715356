/** Issues and unpacks the archive of a reader: a login that can list a fleet's devices and read their readings. */
import { rmSync } from "node:fs";
import { printable } from "../../core/index.ts";
import { makeFoldersDurably, syncDirectory } from "../../platform/files/durable-folders.ts";
import { COMMANDS_STREAM, RESULTS_STREAM, STATUS_STREAM } from "../../fleet/contract/names.ts";
import { READINGS_STREAM } from "../../fleet/contract/readings.ts";
import { auditSubject } from "../../fleet/contract/repair.ts";
import { auditConsumers } from "../manager/audit/read-ids.ts";
import { ACCOUNT_PING } from "../manager/health/servers.ts";
import { type Archive, type Manifest, READER_CREDS, READER_URLS, writeArchive } from "./archive.ts";
import { SetupError } from "./errors.ts";
import { FleetFolder, withLock } from "./folder.ts";
import { Layout } from "./install/layout.ts";
import { checkNoKeyIsLost } from "./issue.ts";
import {
  authorityFile,
  type Office,
  type Permissions,
  type ReplaceKeys,
  trustedAuthorities,
} from "./office.ts";
import { hubUrls } from "./plan.ts";

const inboxOf = (name: string): string => `_INBOX.${name}`;

/**
 * A reader gets no message of the commands or results, which can hold a configuration or a log. It may
 * subscribe only to its inbox, because a confining hub accepts those subjects for replies and deliveries.
 */
function readerPermissions(name: string, hasFronts: boolean, mayAudit = true): Permissions {
  const own = `${READINGS_STREAM}.${name}`;
  const calls = [
    "INFO",
    "STREAM.NAMES",
    "STREAM.LIST",
    ...[COMMANDS_STREAM, RESULTS_STREAM].map((stream) => `STREAM.INFO.${stream}`),
    ...[READINGS_STREAM, STATUS_STREAM].flatMap((stream) => [
      `STREAM.INFO.${stream}`,
      `STREAM.MSG.GET.${stream}`,
      `DIRECT.GET.${stream}`,
      `DIRECT.GET.${stream}.>`,
    ]),
    ...["NAMES", "LIST"].map((verb) => `CONSUMER.${verb}.${COMMANDS_STREAM}`),
    `CONSUMER.INFO.${COMMANDS_STREAM}.*`,
    ...["CREATE", "DURABLE.CREATE", "INFO", "DELETE", "MSG.NEXT"].map(
      (verb) => `CONSUMER.${verb}.${own}`,
    ),
    `CONSUMER.CREATE.${own}.>`,
  ];
  // A wildcard in place of the domain would also match the acknowledgements of other consumers.
  const acks = ["ACK", "FC"].flatMap((verb) =>
    ["", "hub.*.", "_.*."].map((domain) => `$JS.${verb}.${domain}${own}.>`),
  );
  const audits = auditConsumers(name).flatMap((consumer) =>
    ["CREATE", "DELETE", "MSG.NEXT"].map(
      (verb) => `$JS.API.CONSUMER.${verb}.${READINGS_STREAM}.${consumer}`,
    ),
  );
  return {
    publish: [
      ...calls.map((call) => `$JS.API.${call}`),
      ...acks,
      ...(hasFronts ? [ACCOUNT_PING] : []),
      ...(mayAudit ? [...audits, auditSubject("*")] : []),
    ],
    subscribe: [`${inboxOf(name)}.>`],
  };
}

/** The name of the reader's context and files. It differs from the office's, which may be on the same machine. */
export function contextOf({ fleet, name }: Pick<Manifest, "fleet" | "name">): string {
  if (/^[\p{L}\d][\p{L}\d_-]{0,63}$/u.test(name) && /^[\p{L}\d][\p{L}\d_.-]*$/u.test(fleet))
    return `${fleet}-${name}`;
  throw new SetupError(
    printable(`"${name}" cannot name a reader of ${fleet}: use up to 64 letters, digits, - and _`),
  );
}

export interface ReaderReport {
  readonly path: string;
  readonly key: "created" | "kept" | "replaced";
}

/** The hub need not run, and needs no new archive. Without `replaceKeys`, a revoked reader is refused. */
export function issueReader(
  office: Office,
  dir: string,
  name: string,
  replaceKeys: ReplaceKeys | null,
): Promise<ReaderReport> {
  contextOf({ fleet: FleetFolder.open(dir).record.name, name });
  return withLock(dir, office.onWait, async () => {
    const folder = FleetFolder.open(dir);
    const [account, { record }] = [office.accountOf(folder), folder];
    const path = folder.path(`readers/${name}.tar`);
    let key: ReaderReport["key"] = account.hasUser(name) ? "kept" : "created";
    if (key === "created") await checkNoKeyIsLost(path, account, READER_CREDS);
    const permissions = readerPermissions(name, record.fronts !== undefined);
    // The reader may be older than the fleet's fronts, or than audits.
    const earlier = [
      readerPermissions(name, false),
      ...[false, true].map((hasFronts) => readerPermissions(name, hasFronts, false)),
    ];
    let login = await account.ensureLimitedUser(name, permissions, earlier);
    if (!account.admits(login)) {
      if (replaceKeys === null) {
        rmSync(path, { force: true });
        throw new SetupError(`${name} is revoked. To give it a new key, add --replace`);
      }
      await checkNoKeyIsLost(path, account, READER_CREDS);
      login = (await replaceKeys(folder, [name], permissions)).get(name) as string;
      key = "replaced";
    }
    makeFoldersDurably(folder.path("readers"));
    await writeArchive(path, {
      manifest: {
        kind: "reader",
        name,
        fleet: record.name,
        account: account.key,
        packed: folder.nextDate(),
      },
      files: {
        [READER_CREDS]: login,
        [READER_URLS]: `${hubUrls(record, record.ports.port).join(",")}\n`,
        "ca.pem": trustedAuthorities(folder)
          .map((number) => `${folder.read(authorityFile(number)).trim()}\n`)
          .join(""),
      },
    });
    await syncDirectory(folder.path("readers"));
    return { path, key };
  });
}

/** Writes the reader's files to an absolute folder, and returns the settings of its context. */
export function unpackReader(
  { manifest, files }: Archive,
  dir: string,
): Record<"url" | "creds" | "ca" | "inbox_prefix", string> {
  const [layout, context] = [new Layout(dir), contextOf(manifest)];
  const write = (name: string, text = ""): string => {
    layout.write(name, text);
    return layout.path(name);
  };
  layout.prepare();
  return {
    url: files[READER_URLS]?.trim() ?? "",
    creds: write(`${context}.creds`, files[READER_CREDS]),
    ca: write(`${context}.pem`, files["ca.pem"]),
    inbox_prefix: inboxOf(manifest.name),
  };
}
