/** Warns before the hub's certificate or its authority expires, after which no device can connect. */
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { NatsConnection } from "@nats-io/transport-node";
import { roughDuration } from "../../../monitoring/link-status.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";

const WARNING_TIME = 30 * 86_400_000;

export interface HubCertificate {
  readonly isAuthority: boolean;
  /** `name` is then that of a front, and not the certificate's. */
  readonly isOfFront?: boolean;
  readonly name: string;
  readonly expires: number;
}

/** The chain of a connection's handshake, up to the trusted authority. The client has no public way to its socket. */
export function certificatesOf(nc: NatsConnection): HubCertificate[] {
  const { protocol } = nc as { protocol?: { transport?: { socket?: Partial<TLSSocket> } } };
  const chain = new Set<Partial<DetailedPeerCertificate>>();
  let next: Partial<DetailedPeerCertificate> | undefined =
    protocol?.transport?.socket?.getPeerCertificate?.(true);
  for (; next?.valid_to !== undefined && !chain.has(next); next = next.issuerCertificate)
    chain.add(next);
  return [...chain].map(({ subject, valid_to = "" }, i) => ({
    isAuthority: i > 0,
    name: String(subject?.CN ?? ""),
    expires: Date.parse(valid_to),
  }));
}

export function certificateProblems(
  certificates: readonly HubCertificate[],
  now: number,
): Problem[] {
  const problems = certificates
    .filter(({ expires }) => expires - now < WARNING_TIME)
    .map(({ isAuthority, isOfFront, name, expires }) => {
      const what = isOfFront
        ? `The certificate of the front "${name}"`
        : `The hub's certificate${isAuthority ? " authority" : ""}${name && ` "${name}"`}`;
      const when = expires > now ? `expires in ${roughDuration(expires - now)},` : "has expired";
      const date = new Date(expires).toISOString().slice(0, 10);
      return problemOf(
        isAuthority ? "hub_authority_expiring" : "hub_certificate_expiring",
        `${what} ${when} on ${date}`,
        isOfFront ? [name] : [],
      );
    });
  return [...new Map(problems.map((problem) => [problem.text, problem])).values()];
}
