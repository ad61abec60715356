/**
 * Builds the system account's JWT as nsc does, with exports that let accounts monitor themselves.
 */
import { encodeJwt, type Crypto, type KeyPair } from "../../auth/index.ts";
import { completeLimits } from "../plans/plan.ts";

const DOCS = "https://docs.nats.io/nats-server/configuration/sys_accounts";

export function systemAccountJwt(crypto: Crypto, signer: KeyPair, account: string): string {
  const common = { account_token_position: 3, info_url: DOCS };
  return encodeJwt(crypto, signer.seed, signer.key, {
    iat: Math.floor(crypto.now() / 1000),
    name: "SYS",
    sub: account,
    nats: {
      limits: completeLimits({}),
      exports: [
        {
          ...common,
          name: "account-monitoring-streams",
          subject: "$SYS.ACCOUNT.*.>",
          type: "stream",
          description: "Account specific monitoring stream",
        },
        {
          ...common,
          name: "account-monitoring-services",
          subject: "$SYS.REQ.ACCOUNT.*.*",
          type: "service",
          response_type: "Stream",
          account_token_position: 4,
          description:
            "Request account specific monitoring services for: SUBSZ, CONNZ, LEAFZ, JSZ and INFO",
        },
      ],
      type: "account",
      version: 2,
    },
  });
}
