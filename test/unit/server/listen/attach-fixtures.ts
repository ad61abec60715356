/** A user key, one who signs with it, and one who only claims to have it. */
import { type Authenticator, nkeyAuthenticator } from "@nats-io/nats-core";
import { createUser } from "@nats-io/nkeys";

export function operatorUser(): {
  readonly publicKey: string;
  readonly signer: Authenticator;
  readonly forger: Authenticator;
} {
  const [user, other] = [createUser(), createUser()];
  const publicKey = user.getPublicKey();
  const forge = nkeyAuthenticator(other.getSeed());
  const forger: Authenticator = async (nonce) => ({
    sig: "",
    ...(await forge(nonce)),
    nkey: publicKey,
  });
  return {
    publicKey,
    signer: nkeyAuthenticator(user.getSeed()),
    forger,
  };
}
