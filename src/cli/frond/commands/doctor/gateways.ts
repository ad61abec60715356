/** The doctor's checks of `gateway` blocks, alone and across the files of a super-cluster. */
import { frondSettings } from "../../../../config/frond-settings.ts";
import { type GatewayOptions, isBcryptHash } from "../../../../config/index.ts";
import type { Examination } from "./finding.ts";
import { matchesHash } from "./leaf-login.ts";

interface Side {
  readonly exam: Examination;
  readonly gateway: GatewayOptions;
}

export function checkGateways(exams: readonly Examination[]): void {
  const sides = exams.flatMap((exam) => {
    const { gateway } = exam.loaded.options;
    return gateway === null || gateway.port === 0 ? [] : { exam, gateway };
  });
  for (const [i, side] of sides.entries()) {
    checkAlone(side);
    const others = sides.filter(({ gateway }) => gateway.name !== side.gateway.name);
    for (const other of others) {
      checkDial(side, other);
      if (sides.indexOf(other) < i) checkPair(other, side);
    }
  }
}

function checkAlone({ exam, gateway }: Side): void {
  const isLocal = /^(127\.|::1$|localhost$)/.test(gateway.host);
  if (isLocal || gateway.tls !== null || (gateway.authorization?.user ?? "") !== "") return;
  if (frondSettings(exam.loaded.options).openPorts.includes("gateway")) return;
  exam.add(
    "warning",
    ["gateway"],
    [
      "the gateway port needs neither a password nor a certificate",
      "whoever reaches it can read and publish in every account",
      "add gateway { tls } or gateway { authorization }",
    ],
  );
}

/** Checks that `to` accepts a connection from `from`. */
function checkDial(from: Side, to: Side): void {
  const name = JSON.stringify(from.gateway.name);
  const isListed = to.gateway.gateways.some((one) => one.name === from.gateway.name);
  if (to.gateway.rejectUnknownCluster && !isListed) {
    to.exam.add(
      "error",
      ["gateway", "gateways"],
      [
        `cluster ${name} of ${from.exam.file} is not in the list`,
        "reject_unknown_cluster refuses its connections",
        `add ${name} to gateways`,
      ],
    );
  }
  const entry = from.gateway.gateways.find((one) => one.name === to.gateway.name);
  if (((entry?.tls ?? from.gateway.tls) === null) !== (to.gateway.tls === null)) {
    from.exam.add(
      "error",
      ["gateway", "tls"],
      [
        `only one of this file and ${to.exam.file} uses TLS for the gateway between them`,
        "a gateway connection starts with the TLS handshake, so it cannot be made",
        "configure gateway { tls } in all clusters",
      ],
    );
  }
  const { user = "", password = "" } = to.gateway.authorization ?? {};
  if (user === "" || to.gateway.tls?.verifyAndMap === true) return;
  const sent = entry?.urls.find((url) => url.user !== null) ?? from.gateway.authorization;
  const given = sent?.password ?? "";
  const isRight = isBcryptHash(password) ? matchesHash(given, password) : given === password;
  if (sent?.user === user && isRight) return;
  from.exam.add(
    "error",
    ["gateway", "gateways"],
    [
      `${to.exam.file} does not accept this server's gateway credentials`,
      "no messages flow from this cluster to that one",
      `put the user and password of that file into the URLs of ${JSON.stringify(to.gateway.name)}`,
    ],
  );
}

function checkPair(a: Side, b: Side): void {
  const [one, two] = [a.exam.loaded.options, b.exam.loaded.options];
  if (one.serverName !== null && one.serverName === two.serverName) {
    b.exam.add(
      "error",
      ["serverName"],
      [
        `${a.exam.file} has the same server_name ${JSON.stringify(one.serverName)}`,
        "a gateway between two servers of one name is refused",
        "give each server of the super-cluster its own name",
      ],
    );
  }
  if (one.systemAccount !== two.systemAccount && one.operator.length + two.operator.length === 0) {
    b.exam.add(
      "warning",
      ["systemAccount"],
      [
        `${a.exam.file} has another system account`,
        "system requests and account limits then cover one cluster only",
        "use the same system_account in all clusters",
      ],
    );
  }
}
