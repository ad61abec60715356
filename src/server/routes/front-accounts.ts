/**
 * A front that was down or had no route has missed the pushes of that time, and with them revocations.
 * After each new route, it therefore asks the other servers for the JWTs of its accounts, and takes the
 * newest as it takes a push. Until it has asked, the logins of leaf nodes wait.
 *
 * Only signed JWTs are passed on. A saved revocation is not, because it may have been undone.
 */
import { peekClaims } from "../../auth/index.ts";
import { isFront, type Options } from "../../config/index.ts";
import {
  type AuthRequest,
  type InternalMessage,
  json,
  type LogLevel,
  type Millis,
  utf8Text,
} from "../../core/index.ts";
import { Timer } from "../../runtime/timer.ts";
import type { OperatorMode } from "../accounts/operator.ts";
import type { SystemBus } from "../system/bus.ts";

/** A member's subscriptions and the routes to its peers follow its first route. The delay doubles for each repeat. */
const FIRST_DELAY: Millis = 250;
/** Logins wait no longer for a silent server. Its answer still counts when it arrives. */
const TIMEOUT: Millis = 5000;

const ANSWER = json.struct("answer", {
  data: json.struct("data", { account_detail: json.struct("detail", { jwt: json.string }) }),
});

export interface FrontAccountsHost {
  readonly options: Options;
  readonly authentication: { readonly operator: OperatorMode | null };
  readonly system: { readonly bus: SystemBus };
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

interface Question {
  readonly server: { readonly id: string; readonly name: string };
  readonly account: string;
}

const keyOf = ({ server, account }: Question): string => `${server.id}.${account}`;
const dateOf = (jwt: string | undefined): number => (jwt ? peekClaims(jwt).issuedAt : -1);

export class FrontAccounts {
  readonly #host: FrontAccountsHost;
  readonly #hasMember: () => boolean;
  /** Whether the front has asked since it last had no route to a JetStream member. */
  #isCurrent = false;
  #isSubscribed = false;
  #delay = FIRST_DELAY;
  readonly #held = new Map<AuthRequest, () => void>();
  readonly #answered = new Set<string>();
  /** By account. They wait for the other answers, because a newer JWT may undo their revocations. */
  readonly #newest = new Map<string, string>();
  readonly #repeat = this.#timer(() => this.#step());
  readonly #deadline = this.#timer(() => this.#timedOut());

  constructor(host: FrontAccountsHost, hasMember: () => boolean) {
    this.#host = host;
    this.#hasMember = hasMember;
  }

  /** Returns true if the login must wait. `resume` then repeats it. */
  holds(request: AuthRequest, resume: () => void): boolean {
    if (this.#isCurrent || request.kind !== "leaf" || request.isAgain === true) return false;
    if (this.#operator === null) return false;
    this.#held.set(request, resume);
    return true;
  }

  routeUp(): void {
    if (this.#operator === null || !this.#hasMember()) return;
    this.#answered.clear();
    this.#repeat.after((this.#delay = FIRST_DELAY));
    if (!this.#deadline.isSet) this.#deadline.after(TIMEOUT);
  }

  /** A front calls this each second. */
  check(): void {
    for (const request of this.#held.keys())
      if (request.isWaiting?.() === false) this.#held.delete(request);
    if (!this.#hasMember()) this.#isCurrent = false;
    else if (!this.#isCurrent && !this.#deadline.isSet) this.routeUp();
  }

  /** The server is no front any more. */
  release(): void {
    this.#repeat.soon();
  }

  stop(): void {
    this.#repeat.cancel();
    this.#deadline.cancel();
  }

  /** Null unless this is a front with a memory resolver. The other resolvers fetch their JWTs. */
  get #operator(): OperatorMode | null {
    const { authentication, options } = this.#host;
    const { operator } = authentication;
    return operator?.accounts.resolver.kind === "memory" && isFront(options) ? operator : null;
  }

  get #accounts(): string[] {
    return Object.keys(this.#host.options.resolverPreload ?? {});
  }

  get #unanswered(): Question[] {
    const { account: system, engine } = this.#host.system.bus;
    if (system === null || this.#operator === null) return [];
    return [...engine.cluster.members]
      .flatMap((server) => this.#accounts.map((account) => ({ server, account })))
      .filter((question) => !this.#answered.has(keyOf(question)));
  }

  #timer(fire: () => void): Timer {
    return new Timer(() => this.#host.drive(fire), { unref: true });
  }

  #step(): void {
    const questions = this.#deadline.isSet ? this.#unanswered : [];
    if (questions.length === 0) return this.#finish();
    this.#repeat.after((this.#delay *= 2));
    this.#ask(questions);
  }

  #timedOut(): void {
    const questions = this.#unanswered;
    // A route may have come up just now.
    this.#ask(questions);
    const names = [...new Set(questions.map(({ server }) => server.name))].join(", ");
    if (names !== "")
      this.#host.log("warn", "", `This front may lack revocations until ${names} has answered`);
    this.#finish();
  }

  #ask(questions: readonly Question[]): void {
    const { bus } = this.#host.system;
    const inbox = `$SYS._INBOX_.${bus.engine.options.serverId}.accounts`;
    if (!this.#isSubscribed) bus.subscribeToPeers(`${inbox}.*.*`, (answer) => this.#read(answer));
    this.#isSubscribed = true;
    for (const question of questions) {
      const { server, account } = question;
      const subject = `$SYS.REQ.SERVER.${server.id}.ACCOUNTZ`;
      bus.ask(subject, `${inbox}.${keyOf(question)}`, () => ({ account }));
    }
  }

  /** A server that has not loaded the account answers with an error. */
  #read({ subject, payload }: InternalMessage): void {
    const [id = "", account = ""] = subject.split(".").slice(-2);
    const [operator, server] = [
      this.#operator,
      this.#host.system.bus.engine.cluster.members.get(id),
    ];
    if (operator === null || server === undefined || !this.#accounts.includes(account)) return;
    this.#answered.add(keyOf({ server, account }));
    const read = json.readStruct(utf8Text(payload), ANSWER);
    const jwt = (read.ok && read.value.data?.account_detail?.jwt) || "";
    if (dateOf(jwt) > dateOf(this.#newest.get(account))) {
      const checked = operator.accounts.verify(jwt);
      if (checked.ok && checked.claims.subject === account) this.#newest.set(account, jwt);
    }
    // Accounts must not change inside the engine's routing.
    if (!this.#deadline.isSet || this.#unanswered.length === 0) this.#repeat.soon();
  }

  #finish(): void {
    this.stop();
    const operator = this.#operator;
    for (const [account, jwt] of this.#newest) operator?.takeIfNewer(account, jwt);
    this.#newest.clear();
    this.#isCurrent = operator !== null && this.#hasMember();
    const held = [...this.#held];
    this.#held.clear();
    for (const [request, resume] of held) if (request.isWaiting?.() !== false) resume();
  }
}
