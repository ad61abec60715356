/** Compares a password with a bcrypt hash. On the main thread it yields to the event loop. */

export async function compareHash(plain: string, hash: string): Promise<boolean> {
  const { compare } = await import("bcryptjs");
  try {
    // The `$2x$` variant is compared as nats-server compares it: like `$2a$`.
    return await compare(plain, hash.replace(/^\$2x\$/, "$2a$"));
  } catch {
    return false;
  }
}
