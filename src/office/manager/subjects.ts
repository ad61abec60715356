/** Maps devices to their command subjects and back, by the templates in the stream's metadata. */
import { DEFAULT_COMMAND_SUBJECTS } from "../../config/index.ts";
import { isNameTemplate, isTextSubset, withName } from "../../core/index.ts";
import type { StreamConfig } from "./api.ts";
import { badArgument } from "./errors.ts";

export const SUBJECTS_KEY = "frond.subjects";

/** The subjects of one device's commands, with `{{name()}}` for its name. */
const subjectTemplates = ({ metadata }: StreamConfig): string[] =>
  metadata?.[SUBJECTS_KEY]?.split(" ") ?? [...DEFAULT_COMMAND_SUBJECTS];

export const commandSubjects = (config: StreamConfig, name: string): string[] =>
  subjectTemplates(config).flatMap((template) => withName(template, name) ?? []);

/** Without the shared subjects, such as that of a broadcast. */
export const ownSubjects = (config: StreamConfig, name: string): string[] =>
  subjectTemplates(config)
    .filter(isNameTemplate)
    .flatMap((template) => withName(template, name) ?? []);

/** `subject` is either complete, or the tokens for the wildcards of one of the device's subjects. */
export function requestSubject(config: StreamConfig, name: string, subject: string): string {
  const filters = ownSubjects(config, name);
  const filled = filters.flatMap((filter) => {
    const rest = subject.split(".");
    const tokens = filter
      .split(".")
      .map((token) =>
        token === ">" ? rest.splice(0).join(".") : token === "*" ? rest.shift() : token,
      );
    return rest.length === 0 && tokens.every(Boolean) ? tokens.join(".") : [];
  });
  const found = [withName(subject, name) ?? "", ...filled].find((one) =>
    filters.some((filter) => isTextSubset(one, filter)),
  );
  if (found !== undefined) return found;
  throw badArgument(`"${subject}" fits none of the device's subjects: ${filters.join(", ")}`);
}

/** The device that a subject addresses, whether or not it exists. */
export function nameIn(config: StreamConfig, subject: string): string | undefined {
  return subject
    .split(".")
    .find((token) => ownSubjects(config, token).some((filter) => isTextSubset(subject, filter)));
}
