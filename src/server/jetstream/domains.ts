/** The subject mappings that JetStream domains add to accounts. */
import type { Options } from "../../config/index.ts";
import {
  type AccountSpec,
  domainSubjects,
  type Engine,
  type MappingSpec,
} from "../../core/index.ts";

const mapping = (source: string, subject: string): MappingSpec => ({
  source,
  destinations: [{ subject, weight: 100, cluster: "" }],
});

/** Requests that name this server's domain become requests to its own API. */
function ownDomain({ jetstream }: Options): MappingSpec[] {
  if (!jetstream.enabled || jetstream.domain === "") return [];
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
  const added = [...defaultDomain(options, spec.name), ...ownDomain(options)].filter(
    ({ source }) => !spec.mappings.some((own) => own.source === source),
  );
  return added.length === 0 ? spec : { ...spec, mappings: [...spec.mappings, ...added] };
}

/** New definitions for the loaded accounts of an operator, if a reload switched JetStream. */
export function switchedDomains(engine: Engine, options: Options, before: Options): AccountSpec[] {
  if (options.jetstream.enabled === before.jetstream.enabled) return [];
  const old = new Set(ownDomain(before).map((one) => JSON.stringify(one)));
  return [...engine.accounts.values()].flatMap(({ spec }) => {
    if (spec === null) return [];
    const mappings = spec.mappings.filter((one) => !old.has(JSON.stringify(one)));
    return withDomains({ ...spec, mappings }, options);
  });
}
