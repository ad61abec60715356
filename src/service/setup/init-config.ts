/** Writes the text of a new `service.conf`, with comments for the operator who will edit it. */
import { isAbsolute, resolve } from "node:path";
import { completeLimits, grantsStorage, type Plan } from "../plans/plan.ts";
import type { InitOptions } from "./init.ts";

export type ConfOptions = Omit<InitOptions, "publicUrl" | "plans"> & {
  readonly publicUrl: string;
  readonly system: string;
};

const quote = (text: string): string => JSON.stringify(text);

export function serviceConfText(options: ConfOptions, plans: readonly Plan[]): string {
  const { name, host, nats, leafnodes, http, publicUrl, tls, system } = options;
  const at = (port: number): string => quote(`${host.includes(":") ? `[${host}]` : host}:${port}`);
  const absolute = (file: string): string => quote(isAbsolute(file) ? file : resolve(file));
  const certificates =
    tls === null ? "" : `tls { cert_file: ${absolute(tls.cert)}, key_file: ${absolute(tls.key)} }`;
  const block = (text: string, indent = ""): string => (text === "" ? "" : `${indent}${text}\n`);
  return `# The service "${name.replaceAll(/\s+/g, " ")}". Start it with: frond service start .
# Relative paths are below this folder. SIGHUP reads this file again.

# The hub: where clients and leaf nodes connect.
listen: ${at(nats)}
${block(certificates)}leafnodes {
  listen: ${at(leafnodes)}
${block(certificates, "  ")}}

# Streams, for accounts whose plan has disk_storage or mem_storage.
${plans.some(grantsStorage) ? "" : "# "}jetstream { store_dir: "streams", domain: hub }

# The hub trusts the accounts that the operator's signing key has signed.
operator: "operator.jwt"
system_account: ${system}
resolver { type: full, dir: "store/hub", allow_delete: false, interval: "2m" }

# The account service.
service {
  listen: ${at(http)}
  public_url: ${quote(publicUrl)}
  # install_hint: "Get the frond command from https://example.com/downloads"
  store: "store"
  new_accounts { per_address: 10, every: "1h" }
  # mail { smtp: "smtps://user:password@mail.example.com", from: "service@example.com" }
  mail { dir: "store/mail" }
  # hook: "http://127.0.0.1:8080/plan-change"

  plans [
${plans.map(planText).join("\n")}
  ]
}
`;
}

const NAMES: Readonly<Record<string, string>> = {
  conn: "conns",
  leaf: "leafs",
  consumer: "consumers",
};

function planText(plan: Plan): string {
  const usual = completeLimits({});
  const limits = Object.entries(plan.limits)
    .filter(([name, value]) => value !== usual[name])
    .map(([name, value]) => `${NAMES[name] ?? name}: ${sizeText(value)}`);
  const members = [
    `name: ${quote(plan.name)}`,
    `price: ${quote(plan.price)}`,
    ...(plan.default ? ["default: true"] : []),
    ...(plan.email === "required" ? ["email: required"] : []),
    ...(plan.overLimit === "block" ? ["over_limit: block"] : []),
  ];
  return `    { ${members.join(", ")}
      limits { ${limits.join(", ")} } }`;
}

/** Abbreviates whole billions and millions with `G` and `M`. */
function sizeText(value: number | boolean): string {
  if (typeof value === "boolean" || value <= 0) return String(value);
  if (value % 1_000_000_000 === 0) return `${value / 1_000_000_000}G`;
  return value % 1_000_000 === 0 ? `${value / 1_000_000}M` : String(value);
}
