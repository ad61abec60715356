/**
 * `frond service`: creates and runs a service that offers accounts, plans and leaf nodes to others.
 */
import { type Command, Option } from "commander";
import type { InitOptions } from "../../../../service/setup/init.ts";
import { CliError } from "../../errors.ts";
import { wholeNumber } from "../../flags.ts";
import { outLine } from "../../text/output.ts";
import { shellWord } from "../../text/shell-words.ts";
import { addServiceAdmin } from "./admin.ts";

/** By the names that nsc uses. */
const ALGORITHMS = {
  ed25519: "ed25519",
  mldsa44: "ML-DSA-44",
  mldsa65: "ML-DSA-65",
  mldsa87: "ML-DSA-87",
} as const;

interface InitFlags {
  readonly name: string;
  readonly host: string;
  readonly nats: number;
  readonly leafnodes: number;
  readonly http: number;
  readonly publicUrl?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly plans?: string;
  readonly alg: keyof typeof ALGORITHMS;
}

export function addService(program: Command): void {
  const service = program
    .command("service")
    .description("Run accounts, plans and leaf nodes as a service for others");
  addInit(service);
  addStart(service);
  addServiceAdmin(service);
}

function addInit(service: Command): void {
  const init = service
    .command("init")
    .description("Create the folder of a new service: operator, keys and configuration")
    .argument("<dir>", "A new or empty folder")
    .option("--name <name>", "Name of the operator", "Frond")
    .option("--host <host>", "Where the hub and the account service listen", "127.0.0.1")
    .option("--nats <port>", "Port for clients, -1 for any free one", wholeNumber, 4222)
    .option("--leafnodes <port>", "Port for leaf nodes, -1 for any free one", wholeNumber, 7422)
    .option("--http <port>", "Port of the account service, -1 for any free one", wholeNumber, 9090)
    .option(
      "--public-url <url>",
      "Public URL of the account service, if it differs from the listen address",
    )
    .option("--tls-cert <file>", "Certificate of the hub and the account service")
    .option("--tls-key <file>", "Private key of that certificate")
    .option("--plans <file>", "File with the plans to offer")
    .addOption(
      new Option(
        "--alg <algorithm>",
        "Algorithm of the keys; only an ML-DSA service takes ML-DSA accounts",
      )
        .choices(Object.keys(ALGORITHMS))
        .default("ed25519"),
    );
  init.action(async (dir: string) => {
    // These are this command's own flags, unlike the global `--tlscert` and `--tlskey`.
    const flags = init.opts<InitFlags>();
    const { initService } = await import("../../../../service/setup/init.ts");
    const { NodeCrypto } = await import("../../../../platform/crypto/crypto.ts");
    const made = await initService(dir, initOptions(flags), new NodeCrypto());
    outLine(`Made the service "${flags.name}" in ${made.dir}`);
    outLine();
    outLine(`  start it        frond service start ${shellWord(dir)}`);
    outLine(`  join it         nsc add operator -u ${made.accountServerUrl}/operator`);
    outLine(`  change it       ${made.dir}/service.conf`);
    outLine();
    outLine("keys/operator.nk is not needed to run the service: keep it somewhere safe instead.");
  });
}

function initOptions(flags: InitFlags): InitOptions {
  const { tlsCert: cert, tlsKey: key, publicUrl = null, plans = null } = flags;
  if ((cert === undefined) !== (key === undefined)) {
    throw new CliError("--tls-cert and --tls-key must be used together");
  }
  if (publicUrl !== null && !/^https?:\/\/[^/\s]+/.test(publicUrl)) {
    throw new CliError("--public-url must be an http or https URL");
  }
  const { name, host, nats, leafnodes, http } = flags;
  const tls = cert === undefined || key === undefined ? null : { cert, key };
  return {
    name,
    host,
    nats,
    leafnodes,
    http,
    publicUrl,
    plans,
    tls,
    algorithm: ALGORITHMS[flags.alg],
  };
}

function addStart(service: Command): void {
  service
    .command("start")
    .description("Run the account service and its hub")
    .argument("<dir>", "The folder that `frond service init` made")
    .option(
      "--hub <url>",
      "Use these servers (comma-separated) as the hub; they must trust operator.jwt",
    )
    .action(async (dir: string, options: { hub?: string }) => {
      const { startService } = await import("./process.ts");
      await startService(dir, options.hub ?? null);
    });
}
