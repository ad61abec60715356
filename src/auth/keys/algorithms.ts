/** Which signature algorithms a server accepts: those that it allows and that its platform has. */
import type { Crypto } from "../crypto.ts";

export const NEEDS_ML_DSA = "ML-DSA keys and JWTs are not supported in this runtime; use Node";

/** Throws an error that is fit for the log if the platform lacks ML-DSA. */
export function mlDsaOf<Functions>({
  mlDsa,
}: {
  readonly mlDsa?: Functions | undefined;
}): Functions {
  if (mlDsa === undefined) throw new Error(NEEDS_ML_DSA);
  return mlDsa;
}

/** Whether `allowed_algorithms` admits this JWT header. `ed25519` includes `ed25519-nkey`. */
export function allowsHeader({ allowedAlgorithms = [] }: Crypto, algorithm: string): boolean {
  return (
    allowedAlgorithms.length === 0 || allowedAlgorithms.some((name) => algorithm.startsWith(name))
  );
}

/** Whether `allowed_algorithms` admits keys of this algorithm. Both Ed25519 names do. */
export function allowsKeys(crypto: Crypto, algorithm: string): boolean {
  return allowsHeader(crypto, algorithm === "ed25519" ? "ed25519-nkey" : algorithm);
}
