/** The size of Node's thread pool, which the layers that share it must agree on. */
const DEFAULT_SIZE = 4;
const MAX_SIZE = 1024;

/** Parses `UV_THREADPOOL_SIZE` as libuv does. */
export function threadPoolSize(variable = `${DEFAULT_SIZE}`): number {
  const given = Number.parseInt(variable, 10) || 1;
  return given < 0 ? MAX_SIZE : Math.min(given, MAX_SIZE);
}
