/** Builds `src/service-page` into a module that exports the script as text, which the service puts into its page. */
import { mkdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

/** Returns the paths of the files that it has read. */
export async function buildServicePage() {
  const { output } = await build({
    input: fileURLToPath(new URL("../../src/service-page/main.ts", import.meta.url)),
    platform: "browser",
    tsconfig: false,
    write: false,
    output: { format: "iife", strict: true, comments: false },
  });
  const folder = new URL("../../dist/src/service/http/", import.meta.url);
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    new URL("page-script.js", folder),
    `export const SCRIPT = ${JSON.stringify(output[0].code)};\n`,
  );
  return [fileURLToPath(import.meta.url), ...output[0].moduleIds];
}
