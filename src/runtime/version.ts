/** The version constants: the nats-server version that peers and tools see, and Frond's own. */
import manifest from "frond/package.json" with { type: "json" };

export const NATS_VERSION = "2.15.4";
export const FROND_VERSION: string = manifest.version;
const { process } = globalThis as { process?: { versions: { node: string } } };
/** The runtime's name and version, reported in the `go` field of INFO and varz. */
export const RUNTIME_VERSION = process === undefined ? "browser" : `node${process.versions.node}`;
