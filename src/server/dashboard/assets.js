/** Lets tests run from their source. In `dist`, the build generates the module of this name. */
export * from "../../../dist/src/server/dashboard/assets.js";
