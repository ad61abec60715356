/**
 * `frond explain -c FILE`: asks the server that runs with this file. If that server cannot be
 * asked, the file's own rules give the part of the answer that needs no running link.
 */
import { type LoadedOptions, type Options } from "../../../../config/index.ts";
import {
  finish,
  isTextSubset,
  type Latin1,
  utf8ToLatin1,
  withMqttCopies,
  withName,
} from "../../../../core/index.ts";
import { topicNotes } from "../../../../monitoring/endpoints/explainz.ts";
import { encodeJson, explainz } from "../../../../monitoring/index.ts";
import { LATEST_NOTE, prefixNotes } from "../../../../monitoring/spools.ts";
import { subjectMeantBy } from "../../../../mqtt/messages/topic.ts";
import { loadServerConfig } from "../../../../platform/files/image-paths.ts";
import { nodePlatform } from "../../../../platform/platform.ts";
import { configuredLogin, deviceName } from "../../../../server/fleet/login.ts";
import { Prefix } from "../../../../spool/index.ts";
import { FrondServer } from "../../../../server/server.ts";
import { Selection } from "../../../../runtime/spool/selection.ts";
import { deviceSpool, Templates } from "../../../../runtime/spool/templates.ts";
import { type WantedSpool, wantedSpools } from "../../../../runtime/spool/wanted.ts";
import type { Target } from "../../client/connect.ts";
import { configuredServer, noMonitorText, Unreachable } from "../../client/monitoring.ts";
import type { Answer, Question, Verdict } from "./explainz-types.ts";
import { ask, askMonitor } from "./query-server.ts";

/** Without `account`, it is that of the file's first remote. */
export async function askByFile(
  to: Target,
  file: string,
  subject: string,
  account: string | undefined,
): Promise<Answer> {
  const loaded = loadServerConfig(file);
  const { options } = loaded;
  const question = { subject, account: account ?? options.leafnodes.remotes[0]?.account ?? "$G" };
  const server = configuredServer(to, options);
  if (server === null) return fromFile(file, loaded, question, noMonitorText(file));
  if ("settings" in server) return ask(server, question);
  return askMonitor(server, question, to.globals.timeoutMs).catch((error) => {
    if (!(error instanceof Unreachable)) throw error;
    return fromFile(file, loaded, question, error.message);
  });
}

/** Answers from the file alone, with a server that is never started and so opens no connections. */
function fromFile(file: string, loaded: LoadedOptions, question: Question, why: string): Answer {
  const { options, origin } = loaded;
  const logger = { debugEnabled: false, traceEnabled: false, log: () => undefined };
  const server = new FrondServer(options, { logger, origin });
  for (const remote of options.leafnodes.remotes) server.remotes.create(remote);
  const state = { ...server.monitorState(), ...(hasMqtt(options) && { subjectMeantBy }) };
  const json = encodeJson(finish(explainz(state, question)), 0);
  const answer = JSON.parse(json) as Answer;
  const byRules = ({ reasons = [], ...rest }: Verdict): Verdict => {
    const rules = reasons.filter(({ rule }) => rule !== "link-state");
    return { ...rest, crosses: rules.length === 0, reasons: rules };
  };
  return {
    ...answer,
    server_name: options.serverName ?? file,
    // Remotes are numbered from 1. None was started, so each of them reports itself as disabled.
    links: answer.links.map((link) =>
      options.leafnodes.remotes[(link.remote_id ?? 0) - 1]?.disabled === true
        ? link
        : { ...link, state: "unknown", out: byRules(link.out), in: byRules(link.in) },
    ),
    from_file: true,
    notes: [
      ...topicNotes(state, utf8ToLatin1(question.subject)),
      ...spoolNotes(options, question),
      `the server was not asked: ${why}`,
      "only the file's rules were checked, not the links, subscriptions or the other side's rules",
    ],
  };
}

const hasMqtt = ({ mqtt }: Options): boolean => (mqtt?.port ?? 0) !== 0;

function spoolNotes(options: Options, { account, subject }: Question): string[] {
  const policy = hasMqtt(options)
    ? { withCopies: withMqttCopies, isUnneeded: () => false }
    : undefined;
  const wanted = wantedSpools(options, options.leafnodes.remotes, policy);
  const takes = (one: WantedSpool | null): boolean =>
    one !== null && new Selection(one, nameOf(options, one)).covers(utf8ToLatin1(subject));
  const template = new Templates(wanted, options.systemAccount ?? "$SYS").of(account);
  // The file does not say which devices have logged in, so each token may be a name.
  const device = subject
    .split(".")
    .map((name) => (template === undefined ? null : deviceSpool(template, account, name)))
    .find(takes);
  return wanted
    .filter((one) => !one.isTemplate && one.owner.account === account && takes(one))
    .concat(device ? { ...device, peer: "a device that has logged in" } : [])
    .flatMap((spool) => [
      `the spool for ${spool.peer} keeps messages on this subject until they can cross`,
      ...prefixNotes(utf8ToLatin1(subject), subjectAtHub(options, spool, subject)),
      ...(spool.options.latest.some((one) => isTextSubset(subject, one)) ? [LATEST_NOTE] : []),
    ]);
}

/** The name in a spool's prefix, or "" if the file does not tell it. */
function nameOf({ serverName }: Options, { remote }: WantedSpool): string {
  if (!remote?.options.fleet) return serverName ?? "";
  const login = configuredLogin(remote.options, nodePlatform());
  return deviceName(remote.options, login, { serverName }) ?? "";
}

function subjectAtHub(options: Options, spool: WantedSpool, subject: string): Latin1 {
  const { prefix = "" } = spool.options;
  return new Prefix(withName(prefix, nameOf(options, spool)) ?? prefix).atHub(
    utf8ToLatin1(subject),
  );
}
