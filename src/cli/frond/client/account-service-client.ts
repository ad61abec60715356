/**
 * An HTTP client for the account service, which signs the challenges that authenticate requests.
 */
import { request as requestHttp } from "node:http";
import { request as requestHttps, type RequestOptions } from "node:https";
import { signNonce } from "../../../auth/index.ts";
import { systemRoots } from "../../../transports/node/tls/system-roots.ts";
import { CliError, errorText } from "../errors.ts";
import { crypto } from "./nsc-store.ts";
import { dialOptions } from "../../../transports/node/tls/tls-options.ts";

const TIMEOUT_MS = 15_000;
const MAX_ANSWER = 64 * 1024 * 1024;

export interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

/** An account's name, and the seed of its own key. */
export interface AccountKey {
  readonly key: string;
  readonly seed: string;
}

export class ServiceClient {
  readonly #base: string;
  readonly #tls: RequestOptions;

  /**
   * `url` may end in `/jwt/v1`. `authority` holds extra certificates to trust, as PEM. With
   * `isOwn`, it is the service's own certificate, which is accepted under any host name.
   */
  constructor(url: string, authority: string | undefined, isOwn = false) {
    if (!/^https?:\/\//.test(url) || !URL.canParse(url)) {
      throw new CliError(`the service must be an http or https URL, got "${url}"`);
    }
    this.#base = url.replace(/\/+$/, "").replace(/\/jwt\/v1$/, "");
    const ca = url.startsWith("https:") && !isOwn ? [...systemRoots(), authority ?? ""] : [];
    const own = { allowPartialTrustChain: true, checkServerIdentity: () => undefined };
    this.#tls = isOwn ? { ca: authority, ...own } : { ca };
  }

  /** Sends a request. If the service refuses it, this rejects with the service's message. */
  async ask(method: string, path: string, body?: object, proof?: string): Promise<Answer> {
    const { status, text } = await this.#send(method, path, body, proof);
    let answer: unknown;
    try {
      answer = JSON.parse(text);
    } catch {
      throw new CliError(`${this.#base} is not a Frond account service (status ${status})`);
    }
    const members = answer as Readonly<Record<string, unknown>>;
    if (status < 300) return { status, body: members };
    const { message = `status ${status}` } = (members["error"] ?? {}) as { message?: string };
    throw new CliError(message);
  }

  /** Like `ask`, but authenticates by signing a challenge for one action. */
  async prove(
    { key, seed }: AccountKey,
    action: string,
    method: string,
    path: string,
    body?: object,
  ): Promise<Answer> {
    const made = await this.ask("POST", "/api/v1/challenges", { account: key, action });
    const { challenge = "" } = made.body as { challenge?: string };
    return this.ask(method, path, body, signChallenge({ key, seed }, challenge));
  }

  #send(
    method: string,
    path: string,
    body: object | undefined,
    proof: string | undefined,
  ): Promise<{ status: number; text: string }> {
    const url = this.#base + path;
    const headers = {
      ...(body !== undefined && { "content-type": "application/json" }),
      ...(proof !== undefined && { authorization: `Nkey ${proof}` }),
    };
    const options = { method, headers, timeout: TIMEOUT_MS };
    return new Promise((resolve, reject) => {
      const failed = (error: unknown): void => {
        const words = /^nats: (?:no servers available for connection(?:: )?)?/;
        const reason = errorText(error).replace(words, "");
        reject(new CliError(`${this.#base} does not answer${reason && `: ${reason}`}`));
      };
      const request = url.startsWith("https:")
        ? requestHttps(url, { ...options, ...dialOptions(new URL(url).hostname), ...this.#tls })
        : requestHttp(url, options);
      request.on("error", failed);
      request.on("timeout", () => request.destroy(new Error("timeout")));
      request.on("response", (response) => {
        const chunks: Buffer[] = [];
        let length = 0;
        response.on("data", (chunk: Buffer) => {
          length += chunk.length;
          if (length > MAX_ANSWER) request.destroy(new Error("the response is too large"));
          else chunks.push(chunk);
        });
        response.on("error", failed);
        response.on("end", () => {
          resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() });
        });
      });
      request.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }
}

/**
 * Returns `<challenge>.<signature>`. It signs only well-formed challenges, because a malicious
 * service could otherwise get a JWT signed with the account's key.
 */
export function signChallenge({ key, seed }: AccountKey, challenge: string): string {
  const [prefix, , account, ...others] = challenge.split(".");
  const signature = signNonce(crypto, seed, challenge);
  if (prefix !== "frond" || account !== key || others.length !== 3 || signature === null) {
    throw new CliError("the service asked to sign something that is not a challenge");
  }
  return `${challenge}.${signature}`;
}
