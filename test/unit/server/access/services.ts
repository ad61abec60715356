/** The programs beside a server: a trusted proxy and an auth callout service. */
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import { Key } from "../../auth/fixtures.ts";
import { token } from "../../auth/tokens.ts";
import { ALL_WAYS } from "../login/admission-site.ts";
import type { Login } from "./history.ts";
import { isMqtt } from "./links.ts";

export type Client = Awaited<ReturnType<Server["connect"]>>;

/** MQTT has no nonce to sign. */
export const SIGNING_WAYS = ALL_WAYS.filter((way) => !isMqtt(way));

export const connectAs = (server: Server, credentials: object): Promise<Client> =>
  server.connect({ reconnect: false, authenticator: () => credentials as { jwt: string } });

export class TrustedProxy {
  readonly #key = new Key("user");
  readonly #other = new Key("user");
  #trusted = [this.#key];

  get options(): StartOptions {
    return { proxies: { trusted: this.#trusted.map((key) => ({ key: key.public })) } };
  }

  toggle(random: Random): string {
    const isRemoved = this.#trusted.includes(this.#key);
    this.#trusted = [
      ...(isRemoved ? [] : [this.#key]),
      ...(random.chance(0.5) ? [this.#other] : []),
    ];
    return `${isRemoved ? "remove" : "trust"} the proxy, which leaves ${this.#trusted.length}`;
  }

  /** The same login through the proxy. The callout service requires a proxy for it. */
  carry(login: Login): Login {
    const credentials = (nonce: string): object => ({
      ...(login.credentials as Record<string, string>),
      user: "proxied",
      proxy_sig: this.#key.sign(nonce),
    });
    const granted = () => (this.#trusted.includes(this.#key) ? login.granted() : null);
    return { ...login, name: `proxied ${login.name}`, kinds: SIGNING_WAYS, credentials, granted };
  }
}

interface CalloutRequest {
  readonly iss: string;
  readonly nats: { readonly user_nkey: string; readonly connect_opts: { readonly user?: string } };
}

/** Answers callout requests with the user JWT that `issue` returns. It refuses only the user `ann`. */
export async function serveCallout(
  client: Client,
  signer: Key,
  issue: (user: string, rights: Record<string, unknown>) => string | Promise<string>,
): Promise<void> {
  const answer = async (request: string): Promise<string> => {
    const { iss, nats } = JSON.parse(
      Buffer.from(request.split(".")[1] ?? "", "base64url").toString(),
    ) as CalloutRequest;
    const { user } = nats.connect_opts;
    const verdict =
      user === "ann"
        ? { error: "unknown" }
        : { jwt: await issue(nats.user_nkey, { proxy_required: user === "proxied" }) };
    return token(
      signer,
      nats.user_nkey,
      { type: "authorization_response", version: 2, ...verdict },
      { aud: iss },
    );
  };
  client.subscribe("$SYS.REQ.USER.AUTH", {
    callback: (error, message) => {
      if (error === null)
        void answer(message.string()).then((text) => client.isClosed() || message.respond(text));
    },
  });
  await client.flush();
}
