/** A module hook that gives the harness of every build this checkout's virtual clock. */
import type { ResolveHook } from "node:module";

const CLOCK = new URL("../../../simulated/lines/virtual-time.js", import.meta.url).href;

export const resolve: ResolveHook = (specifier, context, next) =>
  next(specifier.endsWith("/virtual-time.js") ? CLOCK : specifier, context);
