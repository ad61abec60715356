/** The runtime that provides the `node:` modules. Bun's and Deno's sockets and TLS differ from Node's. */

export const RUNTIME =
  "bun" in process.versions ? "Bun" : "deno" in process.versions ? "Deno" : "Node";
