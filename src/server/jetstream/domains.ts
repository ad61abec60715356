/** The mappings and imports by which an account's requests find their JetStream. */
import type { Options } from "../../config/index.ts";
import {
  type AccountSpec,
  domainSubjects,
  type ImportSpec,
  JETSTREAM_API,
  type MappingSpec,
} from "../../core/index.ts";

const GLOBAL = "$G";

const mapping = (source: string, subject: string): MappingSpec => ({
  source,
  destinations: [{ subject, weight: 100, cluster: "" }],
});

/** Requests that name this server's domain become requests to its own API. */
function ownDomain({ jetstream }: Options, { imports }: AccountSpec): MappingSpec[] {
  const hasApi = jetstream.enabled || imports.some(({ to }) => to === JETSTREAM_API);
  if (!hasApi || jetstream.domain === "") return [];
  return domainSubjects(jetstream.domain).map(({ remote, local }) => mapping(remote, local));
}

/** `default_js_domain`: requests without a domain go to the domain behind a leaf link. */
function defaultDomain({ defaultJsDomain }: Options, account: string): MappingSpec[] {
  const domain = Object.hasOwn(defaultJsDomain, account) ? (defaultJsDomain[account] ?? "") : "";
  if (domain === "") return [];
  return domainSubjects(domain).map(({ remote, local }) => mapping(local, remote));
}

/** Adds the domain mappings behind the account's own, which take precedence. */
export function withDomains(spec: AccountSpec, options: Options): AccountSpec {
  const added = [...defaultDomain(options, spec.name), ...ownDomain(options, spec)].filter(
    ({ source }) => !spec.mappings.some((own) => own.source === source),
  );
  return added.length === 0 ? spec : { ...spec, mappings: [...spec.mappings, ...added] };
}

/**
 * A server without JetStream passes requests to the system account, where the nats-server members
 * of its cluster or super-cluster, or a hub of the same domain, answer them.
 */
export function remoteApiImports(
  { name, jetstream }: { readonly name: string; readonly jetstream?: object | boolean | null },
  system: string,
  options: Options,
): ImportSpec[] {
  if (options.jetstream.enabled || system === "" || name === system) return [];
  const isOnlyAccount =
    name === GLOBAL &&
    options.operator.length === 0 &&
    (options.accounts ?? []).every((other) => other.name === system || other.name === GLOBAL);
  const hasPeers = (options.cluster?.port ?? 0) !== 0 || (options.gateway?.port ?? 0) !== 0;
  if (!jetstream && !(isOnlyAccount && hasPeers)) return [];
  return [
    { kind: "service", account: system, subject: JETSTREAM_API, to: JETSTREAM_API, share: true },
  ];
}
