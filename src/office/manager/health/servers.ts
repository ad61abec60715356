/** Asks a cluster's members and fronts for a sign of life, which an ordinary login may do. */
import type { JetStreamApi } from "../api.ts";

/** Every server of a cluster answers this to the users of an account. */
export const ACCOUNT_PING = "$SYS.REQ.ACCOUNT.PING.STATZ";
/** A server that is down must not hold up the list for a whole timeout. */
const MAX_ANSWER_TIME = 3000;

/** What a front adds to its answer. */
export interface FrontReport {
  /** The earlier expiry of the certificates of its client port and its routes. */
  readonly tls_cert_not_after?: string;
  /** The names of the members to which it has a route for its devices' accounts. */
  readonly front_members?: readonly string[];
  /** The number of the account's revocations, and the time of the newest in milliseconds. */
  readonly front_revocations?: { readonly count: number; readonly newest: number };
}

interface Server {
  readonly name?: string;
  readonly cluster?: string;
  readonly jetstream?: boolean;
  readonly tags?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
  readonly report: FrontReport;
}

/** Yields each server of the cluster as it answers, and none if the login may not ask. */
export async function* servers({ nc, timeout }: JetStreamApi): AsyncGenerator<Server> {
  try {
    const maxWait = Math.min(timeout, MAX_ANSWER_TIME) + (await nc.rtt());
    const request = JSON.stringify({ include_unused: true });
    for await (const msg of await nc.requestMany(ACCOUNT_PING, request, { maxWait })) {
      const { server, data } = msg.json<{ server?: Server; data?: FrontReport }>();
      yield { ...server, report: data ?? {} };
    }
  } catch {
    // The caller goes on with the answers so far.
  }
}
