/** Builds the INFO sent to clients: on connect, after the first PONG, and on topology changes. */
import type { LinksHost } from "../host.ts";
import { API_LEVEL, type InfoFields, infoLine } from "../../protocol/info.ts";
import type { Link } from "../../model/link/link.ts";

export interface InfoOccasion {
  /** TLS is available but not required on this connection. */
  readonly tlsOptional: boolean;
  /** True for the opening INFO, which has the nonce; false for the one with `connect_info`. */
  readonly first: boolean;
  /** Lame duck mode. */
  readonly ldm: boolean;
  /** The client's address is not known yet, because a PROXY protocol header may follow. */
  readonly addressPending?: boolean;
}

export function clientInfo(engine: LinksHost, link: Link, occasion: InfoOccasion): InfoFields {
  const { options, authenticator } = engine;
  const websocket = link.connectionType === "WEBSOCKET" ? options.websocket : null;
  const type = link.connectionType;
  const tls = websocket === null ? options.tlsRequired && !occasion.tlsOptional : websocket.tls;
  const about = occasion.first ? false : !occasion.ldm;
  return {
    server_id: options.serverId,
    server_name: options.serverName,
    version: options.version,
    proto: 1,
    git_commit: options.gitCommit,
    go: options.goVersion,
    host: websocket?.host ?? options.host,
    port: websocket?.port ?? options.port,
    headers: options.headers,
    auth_required: authenticator.required(type) && authenticator.advertised(type),
    tls_required: tls,
    tls_verify: websocket === null && options.tlsVerify,
    tls_available:
      websocket === null
        ? options.tlsAvailable || (options.tlsRequired && occasion.tlsOptional)
        : websocket.tls,
    max_payload: link.maxPayload,
    jetstream: options.jetstream,
    client_id: link.id,
    client_ip: occasion.addressPending === true ? undefined : link.host,
    nonce: occasion.first ? link.login.nonce : undefined,
    cluster: options.clusterName,
    domain: options.domain,
    connect_urls: websocket?.connectUrls ?? options.connectUrls,
    ldm: occasion.ldm,
    connect_info: about,
    remote_account: about ? link.account.name : undefined,
    acc_is_sys: about && link.account.name === options.systemAccount,
    api_lvl: API_LEVEL,
    xkey: options.xkey,
  };
}

/** An INFO without `connect_info`: topology changes and lame duck mode. */
export function asyncInfo(engine: LinksHost, link: Link, ldm: boolean): string {
  const fields = clientInfo(engine, link, { tlsOptional: false, first: false, ldm: true });
  return infoLine(fields).replace('"ldm":true', ldm ? '"ldm":true' : '"ldm":false');
}
