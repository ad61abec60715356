/** The doctor's checks of a front: its file, and the state of the server that runs with it here. */
import { FRONT, frondSettings, isFront } from "../../../../config/index.ts";
import { printable } from "../../../../core/index.ts";
import { fetchWithSystemRoots } from "../../../../transports/node/http/fetch.ts";
import { monitoringUrl, ownCertificate } from "../../../own-address.ts";
import type { Examination } from "./finding.ts";

const TIMEOUT = 5000;

/** For a file that Frond runs. nats-server ignores the setting. */
export function checkFront(exam: Examination): void {
  const { options } = exam.loaded;
  if (!frondSettings(options).front) return;
  if (options.jetstream.enabled)
    exam.add(
      "warning",
      ["serverMetadata"],
      [
        `${FRONT} is ignored, because this server has JetStream`,
        "a front leaves all streams to the members of its cluster",
        `remove the jetstream block from a front, or ${FRONT} from a hub`,
      ],
    );
  else if ((options.cluster?.port ?? 0) === 0)
    exam.add(
      "error",
      ["serverMetadata"],
      [
        "this front has no cluster port",
        "it cannot reach a JetStream member, so it refuses all leaf nodes 30 s after its start",
        `add the cluster block of the members, or remove ${FRONT}`,
      ],
    );
}

/** Reports nothing if the front does not run on this machine, or has no monitoring port. */
export async function checkRunningFront(exam: Examination): Promise<void> {
  const { options } = exam.loaded;
  const url = monitoringUrl(options)?.replace(/\/$/, "");
  if (!isFront(options) || url === undefined) return;
  const get = async (endpoint: string): Promise<Record<string, unknown>> => {
    const init = { tls: ownCertificate(options), signal: AbortSignal.timeout(TIMEOUT) };
    const response = await fetchWithSystemRoots(new URL(`${url}/${endpoint}`), init);
    return { ...(JSON.parse(await response.text()) as object) };
  };
  const [{ error }, { server_name: name }] = await Promise.all([get("healthz"), get("varz")]).catch(
    (): [Record<string, unknown>, Record<string, unknown>] => [{}, {}],
  );
  if (typeof error !== "string" || name !== (options.serverName ?? name)) return;
  exam.add(
    "error",
    ["cluster", "routes"],
    [
      `the running front is unhealthy: ${printable(error)}`,
      "devices cannot use this front",
      "check that the members run with JetStream, and that this machine reaches their cluster port. The front's log has each failed route",
    ],
  );
}
