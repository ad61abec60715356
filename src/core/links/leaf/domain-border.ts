/**
 * Keeps JetStream API traffic from crossing a leaf link between domains. The subjects are listed in
 * `subject/jetstream-subjects.ts`.
 */
import type { EngineOptions } from "../../contract/options.ts";
import type { LeafState } from "../../model/link/leaf-state.ts";
import type { Link } from "../../model/link/link.ts";
import { SubjectFilter } from "../../model/link/permissions.ts";
import { DOMAIN_LOCAL, domainApi, SYSTEM_LOCAL } from "../../subject/jetstream-subjects.ts";
import type { LinksHost } from "../host.ts";

/**
 * Installs the link's implicit deny lists. The soliciting side calls this again once it knows the
 * peer's domain.
 */
export function setDomainBorder({ options }: LinksHost, { leaf, account }: Link): void {
  if (leaf === null) return;
  const isSystem = account.name === options.systemAccount;
  const isOpen = isSystem
    ? isExtended(options, leaf)
    : options.defaultJsDomain.get(account.name) === "";
  leaf.quietSend = leaf.quietReceive = null;
  if (isOpen) return;
  const deny = isSystem ? [...DOMAIN_LOCAL, ...SYSTEM_LOCAL] : DOMAIN_LOCAL;
  leaf.quietSend = leaf.quietReceive = new SubjectFilter({ allow: null, deny });
  if (!options.jetstream || options.domain === "" || options.domain === leaf.remoteDomain) return;
  // Requests for this server's own domain are answered here.
  leaf.quietSend = new SubjectFilter({ allow: null, deny: [...deny, domainApi(options.domain)] });
}

/**
 * Whether both ends belong to one JetStream, whose traffic then crosses on the system account.
 * A server that hosts streams never joins another JetStream: that would need Raft.
 */
function isExtended(options: EngineOptions, leaf: LeafState): boolean {
  if (options.jetstream || options.domain === "") return false;
  return options.domain === leaf.remoteDomain && !hasEmptyDefault(options);
}

const hasEmptyDefault = ({ defaultJsDomain }: EngineOptions): boolean =>
  [...defaultJsDomain.values()].includes("");

/** Logs the border in nats-server's words, and warns if a shared domain name hides one end. */
export function logDomainBorder(engine: LinksHost, link: Link, leaf: LeafState): void {
  const { options } = engine;
  const { domain } = options;
  const notice = (text: string): void => engine.log("notice", link, text);
  const isSame = domain === leaf.remoteDomain && (options.jetstream || domain !== "");
  if (link.account.name === options.systemAccount) {
    const peer = leaf.remoteName + (leaf.remoteCluster === "" ? "" : `/${leaf.remoteCluster}`);
    if (hasEmptyDefault(options)) {
      const reason = "due to presence of empty default domain";
      notice(`Not extending remote JetStream domain "${leaf.remoteDomain}" ${reason}`);
    }
    if (leaf.quietSend === null) {
      notice(
        `Extending JetStream domain "${domain}" as System Account connected from server ${peer}`,
      );
      return;
    }
    notice(`System account connected from ${peer}`);
    notice(
      `JetStream not extended, ${isSame && options.jetstream ? "this server stands alone" : "domains differ"}`,
    );
  } else if (leaf.quietSend !== null && !isSame) {
    notice(`JetStream using domains: local "${domain}", remote "${leaf.remoteDomain}"`);
  } else if (leaf.quietSend !== null && options.jetstream && domain !== "") {
    const advice = "give each end its own domain to reach the other end's streams";
    engine.log(
      "warn",
      link,
      `Both ends of the link use the JetStream domain "${domain}": ${advice}`,
    );
  }
}
