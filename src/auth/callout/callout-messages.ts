/**
 * Encodes auth callout requests and validates the responses. `auth-callout.ts` then checks the user
 * JWT in a response and assigns the account.
 */
import { clientTypeOf } from "../../core/contract/contract.ts";
import type { AuthRequest, Millis } from "../../core/index.ts";
import { latin1, utf8Bytes, utf8Text } from "../../core/bytes/ascii.ts";
import { rawUser, type LoginAttempt } from "../login-attempt.ts";
import { authorizationResponseIssues, readAuthorizationResponse } from "../claims/authorization.ts";
import {
  decodeAs,
  encodeJwt,
  type Decoded,
  type IssuerKeys,
  VERIFIED_LATER,
} from "../claims/jwt.ts";
import { readUser, type UserClaims } from "../claims/user.ts";
import type { CurveKey } from "../keys/curve-key.ts";
import type { Crypto } from "../crypto.ts";

/** The server's identity in callout requests. */
export interface CalloutServer {
  readonly name: string;
  readonly host: string;
  /** The public server nkey. */
  readonly id: string;
  readonly version: string;
  readonly cluster: string;
  readonly tags: readonly string[];
}

/** The details of one callout request. */
export interface CalloutQuery {
  readonly attempt: LoginAttempt;
  /** The fresh public user key that the response must be about. */
  readonly userKey: string;
  /** The account that the service runs in. */
  readonly account: string;
  /** The `sub` claim of the request: the configured issuer, or the account. */
  readonly subject: string;
  /** The service's public curve key, or "" to send the request unencrypted. */
  readonly xkey: string;
}

const VERSION = 2;
const JWT_PREFIX = "eyJ";

/** Builds a request: a JWT signed by the server, encrypted if the service has an xkey. */
export function encodeRequest(
  crypto: Crypto,
  query: CalloutQuery,
  server: CalloutServer,
  keys: { readonly seed: string; readonly curve: CurveKey },
  expires: Millis,
): Uint8Array {
  const { attempt, userKey, subject, xkey } = query;
  const { id, name, host, version, cluster, tags } = server;
  const sealed = xkey !== "";
  const nats = {
    server_id: {
      name,
      host,
      id,
      ...present({ version, cluster }),
      ...(tags.length > 0 ? { tags } : {}),
      ...(sealed ? { xkey: keys.curve.publicKey } : {}),
    },
    user_nkey: userKey,
    client_info: clientInfo(attempt),
    connect_opts: connectOptions(crypto, attempt),
    ...clientTls(attempt.request),
    type: "authorization_request",
    version: VERSION,
  };
  const jwt = encodeJwt(crypto, keys.seed, id, {
    aud: "nats-authorization-request",
    exp: Math.floor(expires / 1000),
    iat: Math.floor(crypto.now() / 1000),
    sub: subject,
    nats,
  });
  return sealed ? keys.curve.seal(utf8Bytes(jwt), xkey) : utf8Bytes(jwt);
}

function clientInfo(attempt: LoginAttempt): object {
  const { request, credentials, publicKey, nameTag, tags } = attempt;
  const user = rawUser(credentials, publicKey);
  return {
    ...present({ host: request.host }),
    id: request.link,
    ...(tags.length > 0 ? { tags } : {}),
    ...present({
      user,
      name: request.name,
      name_tag: nameTag,
      kind: request.kind === "leaf" ? "Leafnode" : "Client",
      type: request.kind === "leaf" ? "" : clientTypeOf(request.connectionType),
      mqtt_id: request.mqttId ?? "",
      nonce: credentials.sig === "" ? "" : request.nonce,
    }),
  };
}

function connectOptions(crypto: Crypto, { request, credentials }: LoginAttempt): object {
  const { protocol = 1, connectionType } = request;
  // MQTT has no field for a JWT, so a client sends it as its password.
  const isPasswordJwt =
    credentials.jwt === "" &&
    connectionType.startsWith("MQTT") &&
    credentials.pass.startsWith(JWT_PREFIX) &&
    decodeAs(crypto, credentials.pass, readUser, VERIFIED_LATER).ok;
  return {
    ...present({
      jwt: isPasswordJwt ? credentials.pass : credentials.jwt,
      nkey: credentials.nkey,
      sig: credentials.sig,
      auth_token: credentials.authToken,
      user: credentials.user,
      pass: credentials.pass,
      name: request.name,
      lang: request.lang,
      version: request.version,
    }),
    protocol,
  };
}

function clientTls(request: AuthRequest): object {
  const { tls } = request;
  if (tls === null) return {};
  const certificates = tls.peerCertificates.flatMap(({ pem }) => (pem === undefined ? [] : [pem]));
  const verified = tls.verifiedChain?.() ?? [];
  const chain =
    certificates.length === 0
      ? {}
      : verified.length > 0
        ? { verified_chains: [verified] }
        : { certs: certificates };
  return { client_tls: { ...present({ version: tls.version, cipher: tls.cipher }), ...chain } };
}

/** Omits the members that are empty strings. */
function present(members: Readonly<Record<string, string>>): object {
  return Object.fromEntries(Object.entries(members).filter(([, value]) => value !== ""));
}

/** Checks that a key may sign responses for the callout account. Returns an error text or null. */
export type SignerCheck = (issuer: string, issuerAccount: string) => string | null;

/** A user from a response. An ML-DSA signature of `jwt` must still be checked with its account's keys. */
export type AnsweredUser = UserClaims & { readonly jwt: string };

/** Validates a response and returns the claims of the user JWT in it, or an error. */
export function readResponse(
  crypto: Crypto,
  payload: Uint8Array,
  query: CalloutQuery,
  server: { readonly id: string; readonly curve: CurveKey; readonly keys: IssuerKeys },
  signerFault: SignerCheck,
): Decoded<AnsweredUser> {
  const { account, xkey, userKey } = query;
  const fault = (error: string): Decoded<AnsweredUser> => ({ ok: false, error });
  if (payload.length === 0) {
    return fault(`auth callout violation: "no reason supplied" on account "${account}"`);
  }
  const sealed = xkey !== "";
  if (sealed && latin1(payload, 0, Math.min(3, payload.length)) === JWT_PREFIX) {
    // nats-server accepts a plain response here, which would defeat the encryption.
    return fault(`auth callout response is not encrypted on account "${account}"`);
  }
  const opened = sealed ? server.curve.open(payload, xkey) : payload;
  if (opened === null) {
    const where = `error decrypting auth callout response on account "${account}"`;
    return fault(`${where}: nkeys: could not decrypt message`);
  }
  const text = utf8Text(opened);
  const decoded = decodeAs(crypto, text, readAuthorizationResponse, server.keys);
  if (!decoded.ok) return decoded;
  const response = decoded.claims;
  const [issue] = authorizationResponseIssues(response, crypto.now());
  if (issue !== undefined) {
    return fault(`authorization response had validation errors: ${issue.text}`);
  }
  const violation = "auth callout violation: auth callout response is not for";
  if (response.subject !== userKey) return fault(`${violation} expected user`);
  if (response.audience !== server.id) return fault(`${violation} server`);
  const signer = signerFault(response.issuer, response.issuerAccount);
  if (signer !== null) return fault(signer);
  if (response.error !== "") {
    return fault(`auth callout service returned an error: ${response.error}`);
  }
  const { jwt } = response;
  return decodeAs(crypto, jwt, (claims) => ({ ...readUser(claims), jwt }), VERIFIED_LATER);
}
