/**
 * Gives a leaf node on a long or thin line the time to log in, where the hub's timeouts are not set.
 * A handshake goes on while bytes arrive, up to a fixed limit. `max_unauthenticated` still applies.
 */
import { isLoopback } from "../../bytes/network.ts";
import type { Millis } from "../../contract/contract.ts";
import type { MoreTime } from "../../model/link/link-parts.ts";

const MAX_LOGIN_TIME: Millis = 120_000;
/** The time without input that a line of 2.4 kbit/s needs, or one with a 3 s round trip and loss. */
const MAX_SILENCE: Millis = 30_000;

export class LoginPatience {
  /**
   * A silent peer on this machine gets nats-server's short timeout. It may be a proxy for a slow
   * line, though. After the first such timeout, local peers therefore count as slow for good.
   */
  #hasLocalProxy = false;

  /** `timeout` is the one for a fast line. It first expires at `opened + timeout`. */
  of(host: string, opened: Millis, timeout: Millis): MoreTime {
    const mayBeSlow = !isLoopback(host) || this.#hasLocalProxy;
    const silence = Math.max(timeout, mayBeSlow ? MAX_SILENCE : 0);
    let [progressAt, before] = [opened, 0];
    return (now, received) => {
      if (received !== before) [progressAt, before] = [now, received];
      const left = Math.min(progressAt + silence, opened + MAX_LOGIN_TIME) - now;
      if (left >= 1) return Math.min(left, timeout);
      if (!mayBeSlow) this.#hasLocalProxy = true;
      return 0;
    };
  }
}
