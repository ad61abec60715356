/** The interactive prompts of `frond plan edit`: the plan, an e-mail address and a confirmation. */
import { confirm, isCancel, note, select, text } from "@clack/prompts";
import { describePlan, type Plan } from "../../../../service/plans/plan.ts";
import type { Choice, ShownAccount } from "./plan.ts";

/** Returns null if the user cancels. */
export async function askForPlan(
  plans: readonly Plan[],
  account: ShownAccount,
  given: { readonly plan: string | undefined; readonly email: string },
): Promise<Choice | null> {
  const name =
    given.plan ??
    (await select({
      message: `Plan for ${account.name || account.account}`,
      initialValue: account.plan,
      options: plans.map((plan) => ({
        value: plan.name,
        label: `${plan.name} (${plan.price})`,
        hint: describePlan(plan),
      })),
    }));
  if (isCancel(name)) return null;
  const plan = plans.find((each) => each.name.toLowerCase() === name.toLowerCase());
  let { email } = given;
  if (plan?.email === "required" && email === "") {
    const typed = await text({
      message: "E-mail address, to be verified",
      validate: (value) => (value?.includes("@") ? undefined : "the address must contain an @"),
    });
    if (isCancel(typed)) return null;
    email = typed;
  }
  const details = [
    `Account  ${account.name || account.account}`,
    `Plan     ${account.plan} -> ${plan?.name ?? name}`,
    ...(plan === undefined ? [] : [`Price    ${plan.price}`, `Allows   ${describePlan(plan)}`]),
    ...(email === "" ? [] : [`Address  ${email}`]),
  ];
  note(details.join("\n"), "New plan");
  const sure = await confirm({ message: "Is this right?" });
  return sure === true ? { plan: plan?.name ?? name, email } : null;
}
