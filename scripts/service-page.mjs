/** Builds `src/service-page` into a module that exports the script as text, which the service puts into its page. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";

export async function buildServicePage() {
  const { output } = await build({
    input: fileURLToPath(new URL("../src/service-page/main.ts", import.meta.url)),
    platform: "browser",
    tsconfig: false,
    write: false,
    output: { format: "iife", strict: true, comments: false },
  });
  writeFileSync(
    new URL("../dist/src/service/http/page-script.js", import.meta.url),
    `export const SCRIPT = ${JSON.stringify(output[0].code)};\n`,
  );
}
