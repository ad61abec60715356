/** What is known of the server at the other end of a link. Leaf links and routes extend it. */
import type { CompressionMode } from "../../contract/contract.ts";

export abstract class PeerState {
  /** The server's name, or its id if it has no name. */
  remoteName = "";
  remoteId = "";
  /** Its inter-server protocol level. */
  proto = 0;
  /** The mode that both sides agreed on in INFO. Null until the peer's first INFO. */
  agreedCompression: CompressionMode | null = null;
  /** The mode to show for a peer that sent CONNECT without an INFO before it. */
  assumedCompression: CompressionMode = "not supported";

  /**
   * The link only tests a login, as `install`, `doctor` and a pushed change do.
   * The ID tells, because a real server's name may end like this too.
   */
  get isCheck(): boolean {
    return this.remoteId.endsWith("-check");
  }

  get compression(): CompressionMode {
    return this.agreedCompression ?? this.assumedCompression;
  }
}
