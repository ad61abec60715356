/** What the doctor checks differently in a file that nats-server will run. */
import { clusteringFault } from "../../../../config/checks/jetstream.ts";
import { ConfigError, validateOptions } from "../../../../config/index.ts";
import { loadNatsServerConfig } from "../../../../config/load.ts";
import { nodeHost } from "../../../../platform/host.ts";
import type { Examination, Finding } from "./finding.ts";

/** The explanation of an error that nats-server would not have. */
export const onlyNatsServer = (file: string): Pick<Finding, "why" | "fix"> => ({
  why: "only nats-server can run this file",
  fix: `if it is meant for nats-server, run frond doctor --nats-server ${file}`,
});

export function loadsInNatsServer(file: string): boolean {
  try {
    loadNatsServerConfig(nodeHost(), file);
    return true;
  } catch (error) {
    if (error instanceof ConfigError) return false;
    throw error;
  }
}

/** Reports the combinations of options with which the file's server does not start. */
export function checkStart(exam: Examination, isForNatsServer: boolean): void {
  const { options } = exam.loaded;
  const replication = clusteringFault(options);
  for (const fault of validateOptions(options)) {
    if (fault !== replication) exam.add("error", [], [fault, "the server will not start", ""]);
    else if (isForNatsServer) checkReplication(exam);
    else {
      const { why, fix } = onlyNatsServer(exam.file);
      exam.add("error", [], [fault, why, fix]);
    }
  }
}

/** These are warnings, because a flag may supply the value. */
function checkReplication(exam: Examination): void {
  const { serverName, cluster, gateway } = exam.loaded.options;
  if (cluster === null || cluster.port === 0) return;
  const required = [
    [serverName, "server_name", "--name"],
    [cluster.name ?? gateway?.name, "cluster { name }", "--cluster_name"],
  ] as const;
  for (const [value, option, flag] of required) {
    if (value) continue;
    exam.add(
      "warning",
      ["cluster"],
      [
        `the file has no ${option}`,
        "nats-server requires it for JetStream in a cluster",
        `add it, or start the server with ${flag}`,
      ],
    );
  }
}
