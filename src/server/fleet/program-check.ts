/** Finds what a change would do to a device's programs and readings, which a proof does not cover. */
import { ConfigAuthenticator } from "../../auth/index.ts";
import { same } from "../../config/reload/block.ts";
import {
  type AuthRequest,
  type AuthVerdict,
  errorOf,
  KIND_CLIENT,
  latin1ToUtf8,
  type Link,
  type LinkPermissions,
  type SubjectFilter,
  utf8ToLatin1,
} from "../../core/index.ts";
import { someSubjects } from "../../fleet/contract/change.ts";
import { hasInterest } from "../../fleet/device/link-checks.ts";
import { Inbox } from "../../runtime/spool/inbox.ts";
import { ReadingPaths } from "./reading-paths.ts";
import { admissionTable, authOptions } from "../login/auth-options.ts";
import type { FrondServer } from "../server.ts";
import type { Managed } from "./config-rules.ts";
import type { RecentSubject, RecentSubjects } from "./recent-subjects.ts";

/** What the permissions of a link to the hub allow. */
export interface LinkRights {
  readonly sendFilter: SubjectFilter | null;
  /** A spool can receive a stream's acknowledgements. */
  readonly hasInbox: boolean;
}

export const linkRights = ({ leaf }: Link): LinkRights => ({
  sendFilter: leaf?.sendFilter ?? null,
  hasInbox: leaf !== null && Inbox.of(leaf, () => 0) !== null,
});

interface Side extends LinkRights {
  readonly config: Managed;
}

interface Comparison {
  readonly server: FrondServer;
  readonly name: string;
  readonly hub: Link;
  readonly recent: RecentSubjects;
  readonly before: Side;
  readonly after: Side;
}

/** Null for no restriction. */
type Rights = LinkPermissions | "refused" | null;

const refusal = (text: string): Error => new Error(`${text}. If that is intended, add --force`);

/** Throws if a program would be locked out, or no reading sent. Otherwise returns the subjects that would no longer be sent. */
export async function checkPrograms(comparison: Comparison): Promise<string[]> {
  const { server, recent } = comparison;
  const clients = [...server.engine.links.values()].filter(
    // A port scan or a health check has no CONNECT and publishes nothing.
    (link) =>
      link.kind === KIND_CLIENT &&
      link.state === "active" &&
      (link.user !== null || link.inMsgs > 0 || link.subs !== null),
  );
  const subjects = recent.list.map((one) => Object.assign({}, one));
  const logins = [
    ...clients.map((link) => recent.loginOf(link)),
    ...subjects.map(({ login }) => login),
  ];
  const [before, after] = [
    new Outlook(comparison, comparison.before),
    new Outlook(comparison, comparison.after),
  ];
  await Promise.all([before.logIn(logins), after.logIn(logins)]);
  const subjectsOf = (link: Link): RecentSubject[] =>
    subjects.filter(({ login }) => login.link === link.id);
  for (const link of clients) {
    const login = recent.loginOf(link);
    const reason = lockOut(link, login, subjectsOf(link), before, after);
    if (reason !== "") throw refusal(`${programName(login)} would be locked out: ${reason}`);
  }
  // A sensor may have reconnected with its new login, and not have published since.
  const successorsOf = ({ login: old }: RecentSubject): AuthRequest[] =>
    server.engine.links.has(old.link)
      ? []
      : clients
          .filter(
            (link) =>
              link.id > old.link &&
              link.connectionType === old.connectionType &&
              subjectsOf(link).length === 0,
          )
          .filter(
            (link) =>
              subscriptionsOf(link).length === 0 ||
              (link.codec?.id ?? link.peer?.name ?? "") === (old.mqttId || old.name || null),
          )
          .map((link) => recent.loginOf(link));
  const sent = subjects.filter((one) => before.sends(one));
  const dropped = sent.filter(
    (one) => ![one.login, ...successorsOf(one)].some((login) => after.sends({ ...one, login })),
  );
  const names = dropped.map(({ subject }) => subject);
  if (sent.length === 0 || dropped.length < sent.length) return names;
  const isRefused = dropped.every(({ login }) => after.rightsOf(login) === "refused");
  if (!isRefused && !recent.isComplete) return names;
  const cause = isRefused ? ", because their publishers' logins would be refused" : "";
  throw refusal(`none of the recent subjects would be sent${cause}: ${someSubjects(names)}`);
}

function programName({ connectionType, mqttId, name, host }: AuthRequest): string {
  const own = (mqttId || name).slice(0, 64);
  const kind = connectionType.startsWith("MQTT") ? "MQTT" : "NATS";
  return `the ${kind} client ${own === "" ? `at ${host || "this device"}` : JSON.stringify(own)}`;
}

const subscriptionsOf = ({ subs }: Link) =>
  [...(subs?.values() ?? [])].filter(({ subject }) => !/^[$_]/.test(subject));

/** Why a connected client could no longer work, or "". */
function lockOut(
  link: Link,
  login: AuthRequest,
  subjects: readonly RecentSubject[],
  before: Outlook,
  after: Outlook,
): string {
  const rights = after.rightsOf(login);
  if (rights === null || same(before.authorization, after.authorization)) return "";
  if (rights === "refused") return "the new authorization refuses its login";
  const published = subjects.filter((one) => before.permits(one));
  if (published.length > 0 && !published.some((one) => after.permits(one)))
    return `it may not publish to ${someSubjects(published.map(({ subject }) => subject))}`;
  const subs = subscriptionsOf(link);
  if (
    subs.length > 0 &&
    !subs.some(({ subject, queue }) => rights.subscribe.allowsSubscription(subject, queue))
  )
    return `it may not subscribe to ${someSubjects(subs.map(({ subject }) => latin1ToUtf8(subject)))}`;
  return "";
}

/** What programs can do under one configuration. */
class Outlook {
  readonly #server: FrondServer;
  readonly #hub: Link;
  readonly #side: Side;
  readonly #paths: ReadingPaths;
  readonly #rights = new Map<string, Rights>();

  constructor({ server, hub, name }: Comparison, side: Side) {
    this.#server = server;
    this.#hub = hub;
    this.#side = side;
    this.#paths = new ReadingPaths(side.config, name);
  }

  get authorization(): unknown {
    return this.#side.config.options.authorization;
  }

  async logIn(logins: readonly AuthRequest[]): Promise<void> {
    const [{ options }, { crypto, engine, authentication }] = [this.#side.config, this.#server];
    // A change cannot alter these deciders, and only they know their users.
    if (authentication.operator !== null || options.authorization?.authCallout) return;
    const users = new ConfigAuthenticator(
      authOptions(options, ""),
      crypto,
      () => {},
      admissionTable(options, false),
    );
    for (const login of logins) {
      if (this.#rights.has(keyOf(login)) || !users.required(login.connectionType)) continue;
      const verdict = await new Promise<AuthVerdict>((resolve, reject) => {
        const failed = (_: string, error: unknown): void => reject(errorOf(error));
        const atOnce = users.authenticate({ ...login, failed }, resolve);
        if (atOnce !== null) resolve(atOnce);
      });
      const rights = verdict.ok
        ? verdict.permissions && engine.accounts.permissions.of(verdict.permissions)
        : "refused";
      this.#rights.set(keyOf(login), rights);
    }
  }

  rightsOf(login: AuthRequest): Rights {
    // The server's own clients need no login.
    if (this.#server.authentication.program.identities.has(login.link)) return null;
    return this.#rights.get(keyOf(login)) ?? null;
  }

  permits({ subject, login }: RecentSubject): boolean {
    return this.#paths.mapped(subject).some((mapped) => this.#mayPublish(login, mapped));
  }

  sends({ subject, hasReply, login }: RecentSubject): boolean {
    const canConfirm = this.#side.hasInbox || this.#side.config.remote.spool?.confirm !== "stream";
    return this.#paths
      .of(subject, hasReply)
      .some(
        ({ mapped, atHub, isSpooled }) =>
          this.#mayPublish(login, mapped) &&
          this.#side.sendFilter?.allows(utf8ToLatin1(atHub)) !== false &&
          (isSpooled ? canConfirm : hasInterest(this.#hub, atHub)),
      );
  }

  #mayPublish(login: AuthRequest, subject: string): boolean {
    const rights = this.rightsOf(login);
    return rights !== "refused" && rights?.publish.allows(utf8ToLatin1(subject)) !== false;
  }
}

/** Equal logins are checked once, because bcrypt is slow. A certificate may be a login too. */
const keyOf = ({ connectionType, credentials, tls, link }: AuthRequest): string =>
  JSON.stringify([connectionType, credentials, tls && link]);
