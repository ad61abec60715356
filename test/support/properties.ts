/** fast-check with a fixed seed, so that every run tries the same inputs. `FROND_SEED` sets another. */
import { configureGlobal } from "fast-check";

configureGlobal({ seed: Number(process.env["FROND_SEED"] ?? 1) });

export * from "fast-check";
