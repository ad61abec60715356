/** Lets tests run from their source. Bundlers need the worker's compiled name in its URL. */
export * from "./bcrypt-worker.ts";
