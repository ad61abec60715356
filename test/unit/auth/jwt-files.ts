/** A resolver's directory in memory. */
import type { JwtFiles } from "../../../src/auth/index.ts";

export class Files implements JwtFiles {
  readonly files = new Map<string, string>();
  readonly syncs: string[] = [];
  readonly aside = new Map<string, string>();
  full = false;

  list(): readonly string[] {
    return [...this.files.keys()];
  }

  read(account: string): string | null {
    return this.files.get(account) ?? null;
  }

  write(account: string, jwt: string, sync = "now"): void {
    this.syncs.push(sync);
    if (this.full) throw new Error("no space left on device");
    this.files.set(account, jwt);
  }

  remove(account: string): void {
    this.files.delete(account);
  }

  setAside(account: string): void {
    this.aside.set(account, this.files.get(account) ?? "");
    this.files.delete(account);
  }
}
