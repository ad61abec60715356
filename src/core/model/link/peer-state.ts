/** What is known of the server at the other end of a link, whatever the kind: leaf links and routes add their own. */
import type { CompressionMode } from "../../contract/contract.ts";

export abstract class PeerState {
  /** Its name, or its id where it tells no name. */
  remoteName = "";
  remoteId = "";
  /** Its inter-server protocol level. */
  proto = 0;
  compression: CompressionMode = "not supported";
  /** Both ends agreed on the compression. */
  negotiated = false;
  /** The handshake is over: interest was told. */
  registered = false;
}
