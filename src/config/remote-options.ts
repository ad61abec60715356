/** Names and checks of a leaf remote's options. They need no option table, so browsers use them too. */
import { forAnyName, isTextSubset, redactedUrl, textsCollide } from "../core/index.ts";
import { quote } from "./language/value.ts";
import type { LeafRemoteOptions } from "./options.ts";

/** A key that identifies a remote by its URLs, account and credentials. */
export function remoteIdentity(remote: LeafRemoteOptions): string {
  const urls = remote.urls.map((url) => url.text);
  return JSON.stringify([urls, remote.account, remote.credentials, remote.nkey]);
}

/** A remote as logs and errors name it: `urls=["nats://h:1"], account="$G"`. */
export function remoteName(
  remote: LeafRemoteOptions,
  written: readonly string[] = remote.urls.map((url) => url.text),
): string {
  const urls = written.map((url) => quote(redactedUrl(url))).join(" ");
  const credentials =
    remote.credentials === null ? "" : `, credentials=${quote(remote.credentials)}`;
  return `urls=[${urls}], account=${quote(remote.account)}${credentials}`;
}

/** Names a spooled subject or a prefix of which the remote may export nothing. */
export function spoolExportFault(remote: LeafRemoteOptions): string | null {
  const { subjects = [], prefix } = remote.spool ?? {};
  const named = new Map(subjects.map((one) => [one, `subject ${quote(one)}`]));
  if (prefix) named.set(forAnyName(`${prefix}.>`), `prefix ${quote(prefix)}`);
  for (const [subject, name] of named) {
    const start = `spool ${name} cannot be exported`;
    const denied = remote.denyExports.find((entry) => isTextSubset(subject, entry));
    if (denied !== undefined) return `${start}: deny_exports has ${quote(denied)}`;
    if (remote.allowExports?.some((entry) => textsCollide(subject, entry)) === false) {
      return `${start}: it is not in allow_exports`;
    }
  }
  return null;
}
