/** The flag `--ignore`, which exempts subjects from the check for silent sensors. */
import { Option } from "commander";
import type { IsIgnored } from "../../../../../office/manager/readings/latest.ts";

export const ignoreOption = (flag: string): Option =>
  new Option(
    "--ignore <pattern>",
    `With ${flag}: never call these subjects silent, such as 'tank.>' or telemetry.NAME.tank.level; repeatable`,
  ).argParser((pattern: string, earlier: string[] | undefined) => [...(earlier ?? []), pattern]);

/** As in a device's name, a `*` beside other characters stands for any. */
function expressionOf(pattern: string): RegExp {
  const tokens = pattern.split(".").map((token) => {
    if (token === "*" || token === ">") return token === "*" ? "[^.]+" : ".+";
    return token
      .split(/\*+/)
      .map((part) => RegExp.escape(part))
      .join(".*");
  });
  return new RegExp(`^(?:telemetry\\.[^.]+\\.)?${tokens.join("\\.")}$`, "s");
}

/** A pattern is a subject or an MQTT topic, with or without `telemetry.NAME.`. */
export async function ignoring(patterns: readonly string[] = []): Promise<IsIgnored> {
  // Imported lazily, because each command of `frond` loads this file.
  const { topicSubject } = await import("../topics.ts");
  const expressions = patterns.flatMap((one) => [one, topicSubject(one) ?? one]).map(expressionOf);
  return (subject) => expressions.some((expression) => expression.test(subject));
}
