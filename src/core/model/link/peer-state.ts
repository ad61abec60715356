/** What is known of the server at the other end of a link, whatever the kind: leaf links and routes add their own. */
import type { CompressionMode } from "../../contract/contract.ts";

export abstract class PeerState {
  /** Its name, or its id where it tells no name. */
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
