/** The version constants: the nats-server version that peers and tools see, and Frond's own. */
export const NATS_VERSION = "2.15.3";
export const FROND_VERSION = "0.1.0";
/** The runtime's name and version, reported in the `go` field of INFO and varz. */
export const RUNTIME_VERSION =
  globalThis.process === undefined ? "browser" : `node${globalThis.process.versions.node}`;
