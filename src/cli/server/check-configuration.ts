/** `-t`: would a server start with this configuration, and could a running one take over another? */
import { messageOf } from "../../core/index.ts";
import {
  type LoadedOptions,
  type Options,
  type PlainOptions,
  diffOptions,
  formatProblem,
  keepPorts,
  validateOptions,
} from "../../config/index.ts";
import { checkAdvertised, checkReloadedAdvertise } from "../../server/listen/advertise.ts";
import { NodeCrypto } from "../../server/node/crypto.ts";
import { nodeHost } from "../../server/node/host.ts";
import { operatorSettings } from "../../server/accounts/operator-settings.ts";
import { complain, say } from "./complain.ts";
import { OptionsSource } from "./options-source.ts";
import { isFatalAtStart } from "./run.ts";

/** A server that runs with the first configuration can only be restarted with the second. */
const NEEDS_RESTART = 3;

/** Starts nothing; answers with the exit code. `next`: the file of `--test_reload`. */
export function checkConfiguration(file: string, flags: PlainOptions, next: string | null): number {
  let loaded: LoadedOptions;
  let reloaded: LoadedOptions | null;
  try {
    loaded = loadChecked(file, flags);
    if (loaded.warnings.length > 0) return complain(loaded.warnings.map(formatProblem).join("\n"));
    reloaded = next === null ? null : loadChecked(next, flags);
    if (reloaded !== null) checkReloadedAdvertise(reloaded.options);
  } catch (error) {
    return complain(messageOf(error));
  }
  const { options } = loaded;
  const [refusal] =
    reloaded === null ? [] : diffOptions(options, keepPorts(reloaded.options, options)).refusals;
  if (refusal !== undefined) {
    const code = complain(refusal);
    return refusal.startsWith("config reload not supported") ? NEEDS_RESTART : code;
  }
  say(`nats-server: configuration file ${file} is valid (${loaded.origin.digest})`);
  const fault = faultOfListeners(options);
  if (fault !== undefined) say(`nats-server: warning: a server will not start with it: ${fault}`);
  if (next !== null) say(`nats-server: configuration file ${next} can be reloaded`);
  return 0;
}

/** What nats-server finds only as it opens its ports. Its `-t` passes such a file, so ours does too, with a warning. */
function faultOfListeners(options: Options): string | undefined {
  try {
    checkAdvertised(options);
  } catch (error) {
    return messageOf(error);
  }
  return validateOptions(options)[0];
}

/** The options, if a server would start with them; throws what it would say otherwise. */
function loadChecked(file: string, flags: PlainOptions): LoadedOptions {
  const loaded = new OptionsSource(file, flags, nodeHost()).load();
  const [fault] = validateOptions(loaded.options);
  if (fault !== undefined && !isFatalAtStart(fault)) throw new Error(fault);
  operatorSettings(loaded.options, new NodeCrypto());
  return loaded;
}
