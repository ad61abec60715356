/** Checks that a remote with a spool may subscribe to an inbox, where streams acknowledge its messages. */
import { readFileSync } from "node:fs";
import { decoratedJwt, unverifiedClaims } from "../../../../auth/index.ts";
import { allUsers, type LeafRemoteOptions, type Options } from "../../../../config/index.ts";
import { SubjectFilter, type SubjectRules, withName } from "../../../../core/index.ts";
import { Inbox, inboxRuleFor } from "../../../../runtime/spool/inbox.ts";
import type { Examination } from "./finding.ts";

interface Rights {
  readonly sub?: { readonly allow?: unknown; readonly deny?: unknown };
}

interface Claims {
  readonly iss?: string;
  readonly name?: string;
  readonly nats?: Rights & { readonly signing_keys?: unknown };
}

interface Scope {
  readonly key?: string;
  readonly template?: Rights;
}

/** Rules that apply to a remote: where they stand, and the permission that would give it an inbox. */
interface Source {
  readonly rules: SubjectRules;
  readonly where: string;
  readonly rule: string;
}

/** `ofNats` has the files that nats-server runs. Its streams answer only to an inbox. */
export function checkSpoolInboxes(exams: readonly Examination[], ofNats: readonly string[]): void {
  for (const leaf of exams) {
    const others = exams.filter((other) => other !== leaf);
    const hubs = others.map(({ loaded }) => loaded.options);
    const listeners = others.filter(({ loaded }) => loaded.options.leafnodes.port !== 0);
    const hasOnlyNatsHubs =
      listeners.length > 0 && listeners.every(({ file }) => ofNats.includes(file));
    for (const [i, remote] of leaf.loaded.options.leafnodes.remotes.entries()) {
      if (remote.spool === null || remote.spool.confirm === "hub") continue;
      const denial = sourcesOf(remote, hubs).find(({ rules }) => !allowsInbox(rules));
      if (denial === undefined) continue;
      const isAuto = remote.spool.confirm === "auto";
      leaf.add(
        hasOnlyNatsHubs && !isAuto ? "error" : "warning",
        ["leafnodes", "remotes", i, "spool"],
        [
          `only a Frond hub's own streams can acknowledge: ${denial.where} no inbox`,
          isAuto
            ? "for any other stream, the hub alone confirms, so a stream that fails loses messages"
            : "with confirm: stream, the spool keeps the messages for any other stream",
          `allow subscriptions to "${denial.rule}" there, or set confirm: hub if no stream stores its subjects`,
        ],
      );
    }
  }
}

function allowsInbox(rules: SubjectRules): boolean {
  return Inbox.of({ receiveFilter: new SubjectFilter(rules) }, () => 0) !== null;
}

function sourcesOf(remote: LeafRemoteOptions, hubs: readonly Options[]): Source[] {
  const own = { allow: remote.allowImports, deny: remote.denyImports };
  const names = remote.urls.map(({ user }) => user);
  const users = hubs.flatMap((hub) => allUsers(hub)).filter(({ user }) => names.includes(user));
  return [
    { rules: own, where: "the remote's allow_imports and deny_imports leave", rule: "_INBOX.>" },
    ...users.map(({ user, permissions }) => ({
      rules: rulesOf({ sub: permissions?.subscribe ?? {} }, user),
      where: `the permissions of user "${user}" at the hub allow`,
      rule: inboxRuleFor(user),
    })),
    ...jwtSources(remote, hubs),
  ];
}

/** The user JWT's own permissions, and those of the scoped key that has signed it. */
function jwtSources({ credentials }: LeafRemoteOptions, hubs: readonly Options[]): Source[] {
  const user = credentials === null ? null : claimsIn(credentials);
  if (user === null) return [];
  const name = String(user.name);
  const scopes = hubs
    .flatMap(({ resolverPreload }) => Object.values(resolverPreload ?? {}))
    .flatMap(
      (jwt) => (unverifiedClaims(jwt) as Claims | null)?.nats?.signing_keys as (Scope | null)[],
    )
    .filter((scope) => scope?.key === user.iss);
  return [
    {
      rules: rulesOf(user.nats, name),
      where: `the JWT of ${credentials} allows`,
      rule: inboxRuleFor(name),
    },
    ...scopes.map((scope) => ({
      rules: rulesOf(scope?.template, name),
      where: `the scoped signing key of ${credentials} allows`,
      rule: "_INBOX_{{name()}}.>",
    })),
  ];
}

function claimsIn(file: string): Claims | null {
  try {
    return unverifiedClaims(decoratedJwt(readFileSync(file, "latin1")));
  } catch {
    // `checkCredentials` reports that.
    return null;
  }
}

function rulesOf(rights: Rights | undefined, name: string): SubjectRules {
  const list = (subjects: unknown): string[] =>
    Array.isArray(subjects)
      ? subjects.map((one) => withName(String(one), name) ?? String(one))
      : [];
  return { allow: list(rights?.sub?.allow), deny: list(rights?.sub?.deny) };
}
