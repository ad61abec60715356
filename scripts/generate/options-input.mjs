/** The types of the options that a program gives, from the tables of options: src/config/options-input.ts. */
import { describeOptions, SHAPES } from "../../src/config/index.ts";

/** @typedef {import("../../src/config/index.ts").Shape} Shape */

/** Blocks whose types have names of their own. @type {Record<string, string>} */
const NAMES = {
  options: "OptionsInput",
  leafnodes: "LeafNodesInput",
  "leafnodes.remotes": "RemoteOptionsInput",
  "gateway.gateways": "RemoteGatewayInput",
  mqtt: "MqttInput",
  "mqtt.authorization": "MqttAuthorizationInput",
  websocket: "WebSocketInput",
  "websocket.authorization": "WebSocketAuthorizationInput",
};

/** `auth_callout` -> `AuthCalloutInput` @param {string} block */
const typeName = (block) =>
  NAMES[block] ??
  `${block.replace(/(?:^|[._])([a-z])/g, (_, letter) => letter.toUpperCase())}Input`;

/** @param {string} name */
const camelCase = (name) => name.replace(/_([a-z0-9])/g, (_, letter) => letter.toUpperCase());

/** Shapes with a name, each written once. @type {Map<string, Shape & { is: "fields" }>} */
const named = new Map();

const SIMPLE = {
  text: "string",
  integer: "number",
  number: "number",
  boolean: "boolean",
  false: "false",
};

/** @param {Shape} shape @param {string | null} block @returns {string} */
function typeOf(shape, block) {
  if (shape.is === "word") return shape.words.map((word) => JSON.stringify(word)).join(" | ");
  if (shape.is === "map") return `Readonly<Record<string, ${typeOf(shape.of, block)}>>`;
  if (shape.is === "either") return shape.shapes.map((one) => typeOf(one, block)).join(" | ");
  if (shape.is === "list") {
    const item = typeOf(shape.of, block);
    return `readonly ${item.includes("|") ? `(${item})` : item}[]`;
  }
  if (shape.is === "block")
    return block === null ? "Readonly<Record<string, never>>" : typeName(block);
  if (shape.is === "function") return shape.type;
  if (shape.is === "text" && shape.type !== undefined) return `string | ${shape.type}`;
  if (shape.is !== "fields") return SIMPLE[shape.is];
  named.set(shape.name, shape);
  return shape.name;
}

/**
 * A member's doc comment, wrapped at 100 columns.
 * @param {string} text
 */
function docComment(text) {
  const oneLine = `  /** ${text} */`;
  if (oneLine.length <= 100) return oneLine;
  const lines = text.match(/\S.{0,94}(?= |$)/g) ?? [];
  return ["  /**", ...lines.map((line) => `   * ${line}`), "   */"].join("\n");
}

/** @param {ReturnType<typeof describeOptions>[number]} block */
function interfaceOf({ name, options }) {
  const members = options.flatMap((option) => {
    if (option.kind === "-") return [];
    const shape = SHAPES[option.kind];
    if (shape === undefined) throw new Error(`no shape for "${option.kind}": see value-shapes.ts`);
    const nullable = option.nullable ? " | null" : "";
    const type = `${typeOf(shape, option.block)}${nullable} | undefined`;
    // Servers in programs are local.
    const value = option.name === "host" ? "127.0.0.1" : option.fallback;
    const fallback = value === "" ? "" : ` Default: \`${value}\`.`;
    // The singular of a list's name stands for it where there is one value, so it has the whole text.
    const docOf = (/** @type {string} */ one) =>
      one === option.name || `${one}s` === option.name
        ? option.doc + fallback
        : `Another name for \`${camelCase(option.name)}\`.`;
    return [option.name, ...option.aliases]
      .filter((one, i, all) => all.findIndex((other) => camelCase(other) === camelCase(one)) === i)
      .map((one) => `${docComment(docOf(one))}\n  readonly ${camelCase(one)}?: ${type};`);
  });
  return `export interface ${typeName(name)} {\n${members.join("\n")}\n}\n`;
}

const HEAD = `/**
 * The options that a program passes to a server: the names of the configuration file, in camelCase.
 * Durations are milliseconds or strings such as "2s".
 *
 * Generated from the option tables by \`npm run docs\`; do not edit.
 */
import type { LinkFilter } from "./link-filter.ts";
import type { SecretFunction } from "./secret-function.ts";
import type { ServerAddress } from "./server-address.ts";
`;

/** The text of the file: the options themselves, their blocks, and the smaller shapes in these. */
export function optionsInput() {
  const interfaces = describeOptions().map(interfaceOf);
  // Writing one may name others, which the map then brings too.
  for (const [name, shape] of named) {
    const members = Object.entries(shape.fields).map(
      ([key, inner]) => `  readonly ${key}?: ${typeOf(inner, null)} | undefined;`,
    );
    interfaces.push(`export interface ${name} {\n${members.join("\n")}\n}\n`);
  }
  return [HEAD, ...interfaces].join("\n");
}
