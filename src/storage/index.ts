/** A log store over a small disk interface. It knows no platform and no protocol. */
export { StorageError, type Completion, type Disk, type StorageHost } from "./disk.ts";
