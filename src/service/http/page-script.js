/** Lets tests run from their source. In `dist`, the build generates the module of this name. */
export * from "../../../dist/src/service/http/page-script.js";
