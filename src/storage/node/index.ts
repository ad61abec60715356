/** The log store's platform on Node: files, a lock on their folder, and ciphers. */
export { diskSpace } from "./disk-space.ts";
export { nodeEncryption } from "./encryption.ts";
export { NodeDisk, openNodeDisk } from "./node-disk.ts";
export { nodeHost } from "./node-host.ts";
