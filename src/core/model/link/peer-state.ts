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

  get compression(): CompressionMode {
    return this.agreedCompression ?? this.assumedCompression;
  }
}
