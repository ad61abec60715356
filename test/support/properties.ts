/** fast-check with a fixed seed, so that every run tries the same inputs. `FROND_SEED` sets another. */
import { configureGlobal } from "fast-check";
import { FIRST_SEED } from "./seeds.ts";

configureGlobal({ seed: FIRST_SEED });

export * from "fast-check";
