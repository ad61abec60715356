/** The doctor's checks of a server's listeners, name and passwords, and of two linked servers. */
import { isBcryptHash } from "../../../../config/index.ts";
import type { Examination } from "./finding.ts";
import { checkPorts, isLocal } from "./ports.ts";

export function checkServer(exam: Examination, isForNatsServer: boolean): void {
  checkPorts(exam, isForNatsServer);
  checkLeafListener(exam);
  checkNames(exam);
  checkPasswords(exam);
}

function checkLeafListener(exam: Examination): void {
  const { options } = exam.loaded;
  const { leafnodes } = options;
  if (leafnodes.port === 0) return;
  const at = ["leafnodes", exam.has("leafnodes", "port") ? "port" : "listen"];
  if (leafnodes.noAdvertise) {
    exam.add(
      "warning",
      ["leafnodes", "noAdvertise"],
      [
        "no_advertise: leaves of nats-server 2.9 treat this as a wrong port",
        "they expect the list of URLs in INFO and disconnect without it",
        "set advertise to the public address instead, or upgrade the leaves",
      ],
    );
  } else if (!isLocal(leafnodes.host) && leafnodes.advertise === null) {
    exam.add("note", at, [
      "this machine's own address is advertised to leaves",
      "behind NAT, in a container or a pod they then try an address that they cannot reach",
      "set advertise: public.host:port; on leaves, ignore_discovered_servers: true",
    ]);
  }
}

function checkNames(exam: Examination): void {
  const { options } = exam.loaded;
  if (options.leafnodes.remotes.length === 0) return;
  if (options.serverName === null) {
    if (exam.defaultName) return;
    exam.add(
      "note",
      ["leafnodes", "remotes"],
      [
        "the server has no server_name",
        "the hub shows it by its id, which changes with every start, and cannot tell a half-open link from a new one",
        "set a unique server_name on each leaf",
      ],
    );
  } else if (
    /^(localhost|nats|leaf|leafnode|server|nats-server|frond)$/i.test(options.serverName)
  ) {
    exam.add(
      "warning",
      ["serverName"],
      [
        `server_name ${JSON.stringify(options.serverName)} is probably used by another leaf too`,
        "two leaves with the same name replace each other's links, and the hub treats them as one cluster",
        "give each leaf a name of its own",
      ],
    );
  }
}

function checkPasswords(exam: Examination): void {
  const { options } = exam.loaded;
  const plain = (password: string): boolean => password !== "" && !isBcryptHash(password);
  const warn = (...at: readonly (string | number)[]): void => {
    exam.add("note", at, [
      "a password in plain text",
      "whoever reads the file, or a backup of it, can log in",
      "use nkeys, or a bcrypt hash (nats server passwd)",
    ]);
  };
  const { authorization, accounts, leafnodes } = options;
  if (plain(authorization?.password ?? "")) warn("authorization", "password");
  else if (authorization?.users.some((user) => plain(user.password)) === true) {
    warn("authorization", "users");
  }
  for (const account of accounts ?? []) {
    if (account.users.some((user) => plain(user.password))) warn("accounts", account.name, "users");
  }
  if (plain(leafnodes.authorization?.password ?? ""))
    warn("leafnodes", "authorization", "password");
  else if (leafnodes.authorization?.users.some((user) => plain(user.password)) === true) {
    warn("leafnodes", "authorization", "users");
  }
}

/** Checks two servers that are connected by a leaf link. */
export function checkPair(a: Examination, b: Examination): void {
  const [one, two] = [a.loaded.options, b.loaded.options];
  if (one.serverName !== null && one.serverName === two.serverName) {
    b.add(
      "error",
      ["serverName"],
      [
        `${a.file} has the same server_name ${JSON.stringify(one.serverName)}`,
        one.leafnodes.remotes.length > 0 && two.leafnodes.remotes.length > 0
          ? "a hub takes each of these leaf nodes for a reconnect of the other, so they keep replacing each other (Duplicate Remote LeafNode Connection)"
          : "without a cluster it serves as the cluster's name too: the link is refused (Cluster Names Identical)",
        "give each server a name of its own",
      ],
    );
  }
  const cluster = one.cluster?.name ?? "";
  if (cluster !== "" && cluster === two.cluster?.name) {
    b.add(
      "error",
      ["cluster", "name"],
      [
        `${a.file} has the same cluster name ${JSON.stringify(cluster)}`,
        "a leaf link between two servers with the same cluster name is refused and retried every 30 s",
        "name the leaf's cluster differently",
      ],
    );
  }
  if (one.maxPayload !== two.maxPayload) {
    b.add(
      "warning",
      ["maxPayload"],
      [
        `max_payload is ${two.maxPayload} here and ${one.maxPayload} in ${a.file}`,
        "a message too large for one end closes the whole link, with everything on it",
        "use the same max_payload on both ends",
      ],
    );
  }
}
