/** The names that only the code and its types list completely: JSON members, headers and environment variables. */
import { join } from "node:path";
import ts from "@typescript/typescript6";
import { filesIn, ROOT } from "../releases.ts";
import { Members, nodesOf } from "./members.ts";

const SRC = join(ROOT, "src");
let loaded: ts.Program | undefined;

const FILES = filesIn(SRC).filter((path) =>
  /^(?!dashboard|service-page|testing).*\.ts$/.test(path),
);

function program(): ts.Program {
  loaded ??= ts.createProgram(
    FILES.map((path) => join(SRC, path)),
    { module: ts.ModuleKind.NodeNext, lib: ["lib.es2025.d.ts"], types: [], strict: true },
  );
  // This also links each node to its parent.
  loaded.getTypeChecker();
  return loaded;
}

/** Every node of the files whose path below `src` matches, with that path. */
function* nodesIn(files: RegExp): Generator<[ts.Node, string]> {
  for (const path of FILES.filter((one) => files.test(one))) {
    const source = program().getSourceFile(join(SRC, path));
    if (source !== undefined) for (const node of nodesOf(source)) yield [node, path];
  }
}

function* callsIn(files: RegExp, callee: RegExp): Generator<[ts.NodeArray<ts.Expression>, string]> {
  for (const [node, path] of nodesIn(files))
    if (ts.isCallExpression(node) && callee.test(node.expression.getText()))
      yield [node.arguments, path];
}

/** The text of a string, with `*` for each part of a template that varies. */
function patternOf(node: ts.Node | undefined): string {
  if (node !== undefined && ts.isTemplateExpression(node))
    return [node.head, ...node.templateSpans.map(({ literal }) => literal)]
      .map(({ text }) => text)
      .join("*");
  return node !== undefined && ts.isStringLiteralLike(node) ? node.text : "";
}

/** The function or type that makes each JSON document. Update this table when you rename one. */
const MAKERS = {
  "/varz": "varz",
  "/connz": "connz",
  "/routez": "routez",
  "/gatewayz": "gatewayz",
  "/leafz": "leafz",
  "/explainz": "explainz",
  "/linkz": "linkz",
  "/fleetz": "fleetz",
  "/subsz": "subsz",
  "/accountz": "accountz",
  "/accstatz": "accstatz",
  "/jsz": "jsz",
  "/healthz": "healthJson",
  "/debug/vars": "debugVars",
  "$SYS.REQ.SERVER.*.STATSZ": "statsz",
  "$SYS.REQ.USER.INFO": "userInfo",
  "fleet.status.*": "Status",
};

/** The members of the monitoring routes, the `$SYS` events and answers, a device's status and the service's API. */
export function monitoringMembers(): string[] {
  const members = new Members(program().getTypeChecker());
  for (const [node] of nodesIn(/^(monitoring\/endpoints|server\/system|fleet\/contract)\//)) {
    if (!ts.isFunctionDeclaration(node) && !ts.isTypeAliasDeclaration(node)) continue;
    for (const [label, maker] of Object.entries(MAKERS))
      if (node.name?.text === maker) members.add(label, node);
  }
  const events = callsIn(/^server\/system\//, /bus\.publish(Later)?$/);
  for (const [[subject, body]] of events)
    if (body && patternOf(subject) !== "") members.add(patternOf(subject), body);
  for (const [[, body]] of callsIn(/^server\/system\//, /bus\.reply$/))
    if (body) members.add("$SYS.REQ.>", body);
  for (const [[, body]] of callsIn(/^service\/plans\//, /\.announce$/))
    if (body) members.add("$SYS.ACCOUNT.*.PLAN.USAGE", body);
  for (const [[, body], path] of callsIn(/^service\/http\//, /^json$/))
    if (body) members.add(path.includes("admin") ? "service admin" : "service", body);
  return [...members.paths];
}

/** The commands that are not named after their folder or file in `src/cli/frond/commands`. */
const COMMANDS = {
  "fleet/readings/": "fleet readings",
  "fleet/streams/requests": "fleet result",
  "fleet/streams/": "fleet ls",
  "service/plan": "plan",
};

/** The members of everything that a command of `frond` prints as JSON. */
export function commandMembers(): string[] {
  const members = new Members(program().getTypeChecker());
  for (const [[value], path] of callsIn(/^cli\/frond\/commands\//, /^(toJson|safeJson)$/)) {
    const file = path.replace("cli/frond/commands/", "");
    const named = Object.entries(COMMANDS).find(([start]) => file.startsWith(start));
    if (value) members.add(`frond ${named?.[1] ?? file.split(/[./]/)[0]}`, value);
  }
  return [...members.paths];
}

/** The metrics that have a help text or are added by name, including those that only a fault shows. */
export function metricNames(): string[] {
  const names = [...callsIn(/^service\/http\//, /\.metric$/)].map(([[name]]) => patternOf(name));
  for (const [[labels]] of callsIn(/^service\/http\//, /^labelSet$/)) {
    const type = labels && program().getTypeChecker().getTypeAtLocation(labels);
    names.push(...(type?.getProperties() ?? []).map(({ name }) => `service {${name}}`));
  }
  for (const [node] of nodesIn(/^monitoring\/metrics\//)) {
    if (!ts.isVariableDeclaration(node) || node.name.getText() !== "HELP") continue;
    const help = program().getTypeChecker().getTypeAtLocation(node);
    names.push(...help.getProperties().map(({ name }) => `frond_${name}`));
  }
  return names;
}

/** The parameters that the monitoring routes read from their URL, such as those of the health checks. */
export function queryParameters(): string[] {
  const calls = callsIn(/^monitoring\/(endpoints|metrics)\//, /^(query[A-Z]\w+|detailOf)$/);
  return [...calls]
    .filter(([[, name]]) => patternOf(name) !== "")
    .map(([[, name], path]) => {
      const route = /endpoints\/([a-z]+)/.exec(path)?.[1] ?? "metrics";
      return `/${route}?${patternOf(name)}`;
    });
}

/** The service's routes that its dispatchers name in a `case`. */
export function serviceCases(): string[] {
  return [...nodesIn(/^service\/http\//)].flatMap(([node, path]) => {
    const label = ts.isCaseClause(node) ? patternOf(node.expression) : "";
    const [, method, rest = ""] = /^([A-Z]+) (.*)/.exec(label) ?? [];
    if (method === undefined) return [];
    if (rest.startsWith("/")) return label;
    const admin = path.includes("admin") ? "/admin" : "";
    const part = rest.replace(/^account /, "");
    return `${method} /api/v1${admin}/accounts/{account}${part && `/${part}`}`;
  });
}

/** The keys and words that options with a parser of their own accept, such as `resolver` and `permissions`. */
export function optionWords(): string[] {
  return [...nodesIn(/^config\/tables\//)].flatMap(([node]) => {
    // A switch over the kind of a value names no word of the file.
    if (!ts.isCaseClause(node) || /\.(kind|type)$/.test(node.parent.parent.expression.getText()))
      return [];
    const word = patternOf(node.expression);
    return /^\w+$/.test(word) ? `word ${word}` : [];
  });
}

/** The members that JetStream reads and writes. Only those are written with an underscore. */
export function jetStreamMembers(): string[] {
  return [...nodesIn(/^(jetstream\/(?!store|migration)|server\/jetstream\/)/)].flatMap(([node]) => {
    const name = ts.isObjectLiteralElement(node) ? node.name?.getText() : undefined;
    return /^[a-z]+(_[a-z\d]+)+$/.test(name ?? "") ? `JetStream member ${name}` : [];
  });
}

/** The values of `last_cause`. */
export function dialCauses(): string[] {
  return [...nodesIn(/^core\/contract\//)].flatMap(([node]) => {
    if (!ts.isTypeAliasDeclaration(node) || node.name.text !== "DialCause") return [];
    return [...nodesOf(node)].filter(ts.isStringLiteral).map(({ text }) => `cause ${text}`);
  });
}

/** The headers of messages. */
export function headerNames(): string[] {
  return [...nodesIn(/./)].flatMap(
    ([node]) => /^(?:Frond|Nats)(?:-[A-Z]\w*)+(?=$|: )/.exec(patternOf(node))?.[0] ?? [],
  );
}

/** The variables that the code reads from something named `env`, or puts into it. */
export function environmentNames(): string[] {
  const isEnv = (node: ts.Node | undefined): boolean =>
    node !== undefined && /(^|[.#])env$/.test(node.getText());
  function namesAt(node: ts.Node): string[] {
    if (ts.isElementAccessExpression(node) && isEnv(node.expression))
      return [patternOf(node.argumentExpression)];
    if (ts.isCallExpression(node) && isEnv(node.expression)) return [patternOf(node.arguments[0])];
    if (ts.isPropertyAssignment(node) && isEnv(node.name)) return [patternOf(node.initializer)];
    if (!ts.isVariableDeclaration(node) || node.initializer === undefined) return [];
    if (ts.isObjectBindingPattern(node.name) && isEnv(node.initializer))
      return node.name.elements.map(({ propertyName, name }) => (propertyName ?? name).getText());
    return isEnv(node.name) && ts.isObjectLiteralExpression(node.initializer)
      ? node.initializer.properties.map(({ name }) => name?.getText() ?? "")
      : [];
  }
  return [...nodesIn(/./)].flatMap(([node]) => namesAt(node)).filter((name) => /^[A-Z]/.test(name));
}
