/**
 * The doctor's checks of JetStream: its store, its accounts, and the domains at the ends of links.
 */
import type { Options } from "../../../../config/index.ts";
import type { Examination } from "./finding.ts";

const quote = (text: string): string => JSON.stringify(text);
const hasRemotes = ({ leafnodes }: Options): boolean => leafnodes.remotes.length > 0;
const hasLinks = (options: Options): boolean => hasRemotes(options) || options.leafnodes.port !== 0;

export function checkJetStream(exam: Examination): void {
  const { options } = exam.loaded;
  if (options.jetstream.enabled) checkHosting(exam);
  else checkRemoteApi(exam);
  for (const [account, domain] of Object.entries(options.defaultJsDomain)) {
    if (domain !== "" || !options.jetstream.enabled) continue;
    exam.add(
      "warning",
      ["defaultJsDomain"],
      [
        `default_js_domain lets the JetStream API of account ${account} cross leaf links`,
        "this server and the other end may both answer a request, and create the same stream twice",
        "remove the entry, and give each end its own domain",
      ],
    );
  }
}

function checkHosting(exam: Examination): void {
  const { options } = exam.loaded;
  if (options.jetstream.domain === "" && hasLinks(options)) {
    exam.add(
      "warning",
      ["jetstream"],
      [
        "jetstream has no domain, but the server has leaf links",
        "servers at the other end cannot manage, mirror or source the streams of this one",
        "set jetstream { domain: NAME }, with a different name on each server",
      ],
    );
  }
  const accounts = (options.accounts ?? []).filter(({ name }) => name !== options.systemAccount);
  if (accounts.length > 0 && accounts.every(({ jetstream }) => jetstream === null)) {
    exam.add(
      "warning",
      ["accounts"],
      [
        "jetstream is enabled, but no account has it",
        'every request is answered with "JetStream not enabled for account"',
        "add jetstream: enabled to the accounts that need it",
      ],
    );
  }
}

/** Checks that clients of a server without JetStream can reach the hub's JetStream. */
function checkRemoteApi(exam: Examination): void {
  const { defaultJsDomain, leafnodes } = exam.loaded.options;
  const i = leafnodes.remotes.findIndex(({ account }) => !Object.hasOwn(defaultJsDomain, account));
  const account = leafnodes.remotes[i]?.account;
  if (account === undefined) return;
  exam.add(
    "note",
    ["leafnodes", "remotes", i, "urls"],
    [
      `default_js_domain has no entry for account ${account}`,
      "$JS.API.> stays on this side: clients here do not reach the hub's JetStream without its domain",
      `use the hub's domain in the clients, or default_js_domain { ${account}: "" } to let the API cross`,
    ],
  );
}

/** Checks the JetStream domains of two servers that are linked directly or through a hub. */
export function checkDomainPair(a: Examination, b: Examination): void {
  const [one, two] = [a.loaded.options.jetstream, b.loaded.options.jetstream];
  if (one.enabled && two.enabled && one.domain !== "" && one.domain === two.domain) {
    b.add(
      "error",
      ["jetstream", "domain"],
      [
        `${a.file} has the same JetStream domain ${quote(one.domain)}`,
        "each server answers requests for that domain itself, so neither reaches the other's streams",
        "give each server its own domain",
      ],
    );
  }
  checkDefaultDomain(a, b);
  checkDefaultDomain(b, a);
}

function checkDefaultDomain(leaf: Examination, hub: Examination): void {
  const { jetstream, leafnodes } = hub.loaded.options;
  if (!hasRemotes(leaf.loaded.options) || leafnodes.port === 0 || !jetstream.enabled) return;
  for (const [account, domain] of Object.entries(leaf.loaded.options.defaultJsDomain)) {
    if (domain === "" || domain === jetstream.domain) continue;
    const actual = jetstream.domain === "" ? "no domain" : `the domain ${quote(jetstream.domain)}`;
    leaf.add(
      "warning",
      ["defaultJsDomain"],
      [
        `default_js_domain names ${quote(domain)} for account ${account}, but ${hub.file} has ${actual}`,
        'unless a third server has that domain, requests fail with "no responders"',
        "use the same name in both files",
      ],
    );
  }
}
