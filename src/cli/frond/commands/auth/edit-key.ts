/** `frond auth account keys edit`: changes the rights of all users of a scoped signing key. */
import type { Command } from "commander";
import { isValidSubject, printable } from "../../../../core/index.ts";
import { devicePermissions, statusSubject } from "../../../../fleet/contract/names.ts";
import { CliError } from "../../errors.ts";
import { outLine } from "../../text/output.ts";
import { changeAccount, ofOperator } from "./account.ts";
import { type Claims, membersOf, signingKeys, texts } from "./claims.ts";
import { placeOf } from "./issuer.ts";
import { waitForLaterDate } from "./revocation.ts";
import { givenRights, type RightsFlags, withRights } from "./rights.ts";

interface Flags extends RightsFlags {
  readonly fleet?: boolean;
  readonly rm?: readonly string[];
}

const DEVICE = devicePermissions("{{name()}}");

export function addEditKey(keys: Command): void {
  const edit = withRights(ofOperator(keys.command("edit").aliases(["update"])))
    .description("Add subjects to a scoped signing key, or change its limits, for all of its users")
    .argument("<account>", "The account's name")
    .argument("<role>", "The key's role")
    .option("--fleet", "Also allow what a device of a fleet needs")
    .option("--rm <subject...>", "Remove these subjects from all of the key's lists");
  edit.action(async (name: string, role: string, flags: Flags) => {
    await waitForLaterDate(placeOf(edit, name).account);
    const { store, operator, account } = placeOf(edit, name);
    const before = signingKeys(account.token);
    const isChosen = (item: unknown): boolean => membersOf(item)["role"] === role;
    if (!before.some(isChosen))
      throw new CliError(
        printable(`account ${account.name} has no signing key with the role ${role}`),
      );
    const after = before.map((item) =>
      isChosen(item)
        ? { ...membersOf(item), template: edited(membersOf(membersOf(item)["template"]), flags) }
        : item,
    );
    changeAccount(store, operator, account, { signing_keys: after });
    const { accountStep } = await import("../fleet/setup/revocation-step.ts");
    outLine(
      printable(
        `Changed the role ${role} of ${account.name}. Next, ${accountStep(operator, account)}`,
      ),
    );
  });
}

function edited(template: Claims, flags: Flags): Claims {
  const { rm = [], fleet = false } = flags;
  const listOf = (way: "pub" | "sub", list: "allow" | "deny"): readonly string[] =>
    texts(membersOf(template[way])[list]);
  const present = (["pub", "sub"] as const).flatMap((way) => [
    ...listOf(way, "allow"),
    ...listOf(way, "deny"),
  ]);
  const isDeviceKey = fleet || present.includes(statusSubject("{{name()}}"));
  for (const subject of rm) {
    if (!present.includes(subject))
      throw new CliError(printable(`the key has no subject ${subject}`));
    if (isDeviceKey && [...DEVICE.publish, ...DEVICE.subscribe].includes(subject))
      throw new CliError(`every device of a fleet needs ${subject}`);
  }
  const merged = (
    way: "pub" | "sub",
    list: "allow" | "deny",
    ...added: (readonly string[] | undefined)[]
  ) => {
    const had = listOf(way, list);
    const subjects = [
      ...new Set([
        ...had.filter((one) => !rm.includes(one)),
        ...added.flatMap((more) => more ?? []),
      ]),
    ];
    if (list === "allow" && had.length > 0 && subjects.length === 0)
      throw new CliError("an empty allow list would allow every subject: keep one, or deny >");
    return subjects.length === 0 && had.length === 0 ? undefined : subjects;
  };
  const lists = {
    pubAllow: merged("pub", "allow", fleet ? DEVICE.publish : [], flags.pubAllow),
    subAllow: merged("sub", "allow", fleet ? DEVICE.subscribe : [], flags.subAllow),
    pubDeny: merged("pub", "deny", flags.pubDeny),
    subDeny: merged("sub", "deny", flags.subDeny),
  };
  for (const subject of Object.values(lists).flatMap((subjects) => subjects ?? []))
    if (
      !present.includes(subject) &&
      !isValidSubject(subject.replaceAll(/\{\{.*?\}\}/g, "x").split(" ")[0] ?? "")
    )
      throw new CliError(printable(`"${subject}" is not a valid subject`));
  return { ...template, ...givenRights({ ...flags, ...lists }, template) };
}
