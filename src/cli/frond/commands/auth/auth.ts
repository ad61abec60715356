/**
 * `frond auth`: manages your own operators, accounts and users, with the command names and output
 * of `nats auth`. It uses nsc's store, so both tools can work on the same data.
 */
import type { Command } from "commander";
import { addAuthAccount } from "./account.ts";
import { addAccountKeys } from "./keys.ts";
import { addAuthOperator } from "./operator.ts";
import { addAuthUser } from "./user.ts";

export function addAuth(program: Command): void {
  const auth = program
    .command("auth")
    .description("Create operators, accounts and users in nsc's store");
  addAuthOperator(auth);
  addAccountKeys(addAuthAccount(auth));
  addAuthUser(auth);
}
