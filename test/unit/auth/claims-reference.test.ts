/** Claims as we read them, and as the token library of nats-server does. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { claimsOf, type ClaimsKind } from "../../../src/auth/claims/schemas.ts";
import { readStruct } from "../../../src/core/bytes/json-struct.ts";
import { goProgram } from "../core/bytes/go-program.ts";
import { seeded } from "../core/bytes/s2-samples.ts";
import { FIRST_SEED, scaled } from "../../support/seeds.ts";

/** Each line is a kind and JSON, answered by what was read of it; without JSON by claims that say everything. */
const GO_PROGRAM = `package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"

	"github.com/nats-io/jwt/v2"
)

func claims(kind string) any {
	switch kind {
	case "operator":
		return &jwt.OperatorClaims{}
	case "account":
		return &jwt.AccountClaims{}
	case "user":
		return &jwt.UserClaims{}
	case "activation":
		return &jwt.ActivationClaims{}
	}
	return &jwt.AuthorizationResponseClaims{}
}

func fill(v reflect.Value) {
	if keys, ok := v.Addr().Interface().(*jwt.SigningKeys); ok {
		scope := jwt.NewUserScope()
		fill(reflect.ValueOf(scope).Elem())
		*keys = jwt.SigningKeys{"plain": nil, scope.Key: scope}
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("s")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint, reflect.Uint8:
		v.SetUint(1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0))
		fill(v.Index(1))
	case reflect.Map:
		item := reflect.New(v.Type().Elem()).Elem()
		fill(item)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("Key").Convert(v.Type().Key()), item)
	case reflect.Struct:
		for i := 0; i < v.NumField(); i++ {
			fill(v.Field(i))
		}
	default:
		panic(v.Type().String())
	}
}

func main() {
	in := bufio.NewScanner(os.Stdin)
	in.Buffer(nil, 1<<24)
	for in.Scan() {
		kind, text, _ := strings.Cut(in.Text(), " ")
		value := claims(kind)
		if text == "" {
			fill(reflect.ValueOf(value).Elem())
		} else if json.Unmarshal([]byte(text), value) != nil {
			fmt.Println("refused")
			continue
		}
		if out, err := json.Marshal(value); err == nil {
			fmt.Println(string(out))
		} else {
			fmt.Println("cannot be written")
		}
	}
}
`;
const GO_MODULE = "module claims\n\ngo 1.27\n\nrequire github.com/nats-io/jwt/v2 v2.8.3\n";
const KINDS: readonly ClaimsKind[] = [
  "operator",
  "account",
  "user",
  "activation",
  "authorization_response",
];
const CASES = scaled(400);

const reference = goProgram("claims", GO_PROGRAM, GO_MODULE);
const skip = "missing" in reference ? reference.missing : false;

function ask(lines: readonly string[]): readonly string[] {
  assert.ok("path" in reference);
  const options = { input: lines.join("\n"), encoding: "utf8", maxBuffer: 2 ** 30 } as const;
  const { stdout, stderr } = spawnSync(reference.path, [], options);
  assert.equal(stderr, "");
  return stdout.trimEnd().split("\n");
}

/** What is read of the text by our structs; "refused" if nothing. */
function read(kind: ClaimsKind, text: string): unknown {
  const claims = readStruct(text, claimsOf(kind, 2));
  return claims.ok ? said(JSON.parse(JSON.stringify(claims.value)), -1) : "refused";
}

type Json = Readonly<Record<string, unknown>>;
const isObject = (value: unknown): value is Json =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * Without what says nothing, as Go leaves out some zeros and writes others. Signing keys are a map there, and `absent`
 * stands for the numbers that their templates leave out.
 */
function said(value: unknown, absent = 0): unknown {
  if (Array.isArray(value)) return value.map((item) => said(item, absent) ?? null);
  if (!isObject(value)) return value === "headers" ? undefined : value || undefined;
  const members = Object.entries(value).flatMap(([name, member]) => {
    const some = name === "signing_keys" ? byKey(member, absent) : said(member, absent);
    const isEmpty = Array.isArray(some) && some.length === 0;
    return some === undefined || isEmpty ? [] : [[name, some] as const];
  });
  if (members.length === 0) return undefined;
  return Object.fromEntries(members.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function byKey(items: unknown, absent: number): unknown {
  if (!Array.isArray(items)) return undefined;
  const limits = { subs: absent, data: absent, payload: absent };
  const entries = items.map((item: unknown) => {
    if (!isObject(item)) return [JSON.stringify(item), null] as const;
    const template = { ...limits, ...(isObject(item["template"]) && item["template"]) };
    return [JSON.stringify(item["key"] ?? ""), said({ ...item, template })] as const;
  });
  const keys = [...new Map(entries)].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return keys.length === 0 ? undefined : keys;
}

test("every claim that the library writes has its place in our structs", { skip }, () => {
  const samples = ask(KINDS.map((kind) => kind));
  for (const [i, kind] of KINDS.entries()) {
    const sample = samples[i] ?? "";
    assert.ok(sample.length > 100, sample);
    assert.deepEqual(read(kind, sample), said(JSON.parse(sample)), kind);
  }
});

/** Texts like a sample: with names in any case, members that are missing or come again, other values. */
class Writer {
  readonly #random = seeded(FIRST_SEED + 10);
  /** How many of a thousand values have another type. */
  wrong = 0;

  write(value: unknown): string {
    if (this.#one(1000) < this.wrong) return this.#pick(["true", "7", '"x"', "[]", "{}", "1.5"]);
    if (this.#one(25) === 0) return "null";
    if (Array.isArray(value)) {
      const items = Array.from({ length: this.#one(4) }, () => this.write(this.#pick(value)));
      return `[${items.join()}]`;
    }
    if (typeof value === "number") return this.#pick(["0", "1", "5", "100"]);
    if (typeof value === "string") return JSON.stringify(value === "s" ? this.#pick("abc") : value);
    if (!isObject(value)) return this.#pick(["true", "false"]);
    const members = Object.entries(value).flatMap(([name, member]) =>
      Array.from({ length: this.#pick([0, 1, 1, 1, 2, 3]) }, () => [name, member] as const),
    );
    const mixed = members
      .map((member) => [this.#random(), member] as const)
      .toSorted(([a], [b]) => a - b);
    const texts = mixed.map(([, [name, member]]) => `"${this.#name(name)}":${this.write(member)}`);
    return `{${texts.join(this.#pick([",", " , "]))}}`;
  }

  #name(name: string): string {
    if (this.#one(2) === 0) return name;
    const others: Readonly<Record<string, string>> = { s: "\u017F", k: "\u212A" };
    return name.replaceAll(/./g, (c) =>
      this.#pick([c, c, c.toUpperCase(), others[c] ?? c, `\\u00${c.charCodeAt(0).toString(16)}`]),
    );
  }

  #one(below: number): number {
    return Math.floor(this.#random() * below);
  }

  #pick<T>(items: ArrayLike<T>): T {
    return items[this.#one(items.length)] as T;
  }
}

test("claims in any letter case, repeated or of a wrong type are read alike", { skip }, () => {
  const writer = new Writer();
  const samples = ask(KINDS.map((kind) => kind));
  for (const [i, kind] of KINDS.entries()) {
    const sample: unknown = JSON.parse(samples[i] ?? "");
    const texts = Array.from({ length: CASES }, (_, n) => {
      writer.wrong = n % 4 === 0 ? 20 : 0;
      return writer.write(sample);
    }).filter((text) => text.startsWith("{"));
    let same = 0;
    for (const [n, answer] of ask(texts.map((text) => `${kind} ${text}`)).entries()) {
      if (answer === "cannot be written") continue;
      const text = texts[n] ?? "";
      const theirs = answer === "refused" ? answer : said(JSON.parse(answer));
      assert.deepEqual(read(kind, text), theirs, `${kind} ${text}`);
      if (answer !== "refused") same++;
    }
    assert.ok(same > CASES / 4, `${kind}: ${same} were readable`);
  }
});
