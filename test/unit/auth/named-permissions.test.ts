/** `{{name()}}` in the permissions of a configuration file. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { permissionsFor } from "../../../src/auth/users/named-permissions.ts";

const subscribeRules = (name: string, allow: string[] | null, deny: string[] = []) =>
  permissionsFor(name, {
    publish: { allow: null, deny: [] },
    subscribe: { allow, deny },
    responses: null,
  })?.subscribe;

const HOSTILE = ["*", ">", "a.b", "a.>", "a b", "a\tb", "a\u00a0b", "a\0", "", "x".repeat(256)];

test("a name replaces each placeholder once, as plain text", () => {
  for (const name of ["pump-1", "Pümpe", "a$&b", "{{name()}}"]) {
    deepEqual(subscribeRules(name, ["a.{{name()}}.x-{{Name()}}", "b"], ["jobs {{name()}}"]), {
      allow: [`a.${name}.x-${name}`, "b"],
      deny: [`jobs ${name}`],
    });
  }
});

test("a name that is not one token gains nothing from an allow entry", () => {
  for (const name of HOSTILE) {
    deepEqual(subscribeRules(name, ["a.{{name()}}.>", "b"]), { allow: ["b"], deny: [] });
    deepEqual(subscribeRules(name, ["a.{{name()}}.>"]), { allow: [], deny: [">"] });
  }
});

test("for a name that is not one token, a deny entry covers all names", () => {
  const deny = ["a.{{name()}}.x", "b.c-{{name()}}", "jobs.* {{name()}}", "{{name()}}.d"];
  for (const name of HOSTILE) {
    deepEqual(subscribeRules(name, null, deny), {
      allow: null,
      deny: ["a.>", "b.>", "jobs.*", ">"],
    });
  }
});

test("a name does not open the subjects of inboxes or servers", () => {
  for (const name of ["_INBOX", "$SYS"]) {
    deepEqual(subscribeRules(name, ["{{name()}}.>", "a.{{name()}}"])?.allow, [`a.${name}`]);
  }
});
