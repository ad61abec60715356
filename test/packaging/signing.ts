/** The owner of a repository: a shell in the clone, with a keyring of its own. */
import { execFile, spawnSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { directory } from "../../src/testing/servers/directory.ts";
import { ROOT } from "../support/root.ts";

export class Owner {
  readonly #env = { ...process.env, GNUPGHOME: directory() };

  constructor() {
    const home = this.#env.GNUPGHOME;
    chmodSync(home, 0o700);
    writeFileSync(join(home, "gpg.conf"), "batch\npinentry-mode loopback\npassphrase secret\n");
    writeFileSync(join(home, "gpg-agent.conf"), "s2k-count 65536\n");
  }

  /** Resolves to both outputs, and rejects if a command fails. */
  async run(script: string): Promise<string> {
    const options = { cwd: ROOT, env: this.#env };
    const { stdout, stderr } = await promisify(execFile)("bash", ["-ec", script], options);
    return stdout + stderr;
  }

  close(): void {
    spawnSync("gpgconf", ["--kill", "gpg-agent"], { env: this.#env });
  }
}
