/** The second connection of a proof: it dials one address, and only listens for the device's receipts. */
import type { ServerUrl } from "../../config/index.ts";
import { type Link, messageOf, utf8ToLatin1 } from "../../core/index.ts";
import type { Trial } from "../../fleet/config/host.ts";
import { inboxPrefix } from "../../fleet/contract/names.ts";
import { contentOf, receiptId } from "../../fleet/device/headers.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import type { ServerPlatform } from "../../platform/platform.ts";
import { TrialLogin } from "./trial-login.ts";
import type { Managed } from "./config-rules.ts";
import { type LinkRights, linkRights } from "./program-check.ts";

const MAX_RECEIPTS = 32;

/** Engines share scratch buffers, so it starts and stops in a microtask, outside the device's engine call. */
export class AddressTrial implements Trial {
  /** Those of its link, once that has heard a receipt. */
  rights: LinkRights | null = null;
  #login: TrialLogin | null = null;
  #remote: Remote | null = null;
  #error = "";
  #receipts: readonly string[] = [];

  constructor(config: Managed, url: ServerUrl, name: string, platform: ServerPlatform) {
    this.#dial(config, url, name, platform).catch(this.#failed);
  }

  get link(): Link | null {
    return this.#remote?.state === "up" ? this.#remote.link : null;
  }

  get failure(): string {
    if (this.#remote === null) return this.#error;
    const { flaps, lastErrorText } = this.#remote;
    const reason = flaps > 0 ? lastErrorText : this.#login?.checkFailure()?.reason;
    return reason === undefined ? "" : reason || "the connection ended";
  }

  hasHeard(receipt: string): boolean {
    return this.#receipts.includes(receipt);
  }

  close(): void {
    queueMicrotask(() => void this.#login?.server.stop().catch(this.#failed));
  }

  readonly #failed = (error: unknown): void => void (this.#error = messageOf(error));

  async #dial(
    config: Managed,
    url: ServerUrl,
    name: string,
    platform: ServerPlatform,
  ): Promise<void> {
    await Promise.resolve();
    this.#login = new TrialLogin(config, {
      platform,
      subject: utf8ToLatin1(`${inboxPrefix(name)}*`),
      received: (m) => {
        this.rights ??= this.link && linkRights(this.link);
        const receipt = receiptId(contentOf(m).header);
        if (receipt !== "") this.#receipts = [...this.#receipts, receipt].slice(-MAX_RECEIPTS);
      },
    });
    this.#remote = await this.#login.dial(config.remote, url);
  }
}
