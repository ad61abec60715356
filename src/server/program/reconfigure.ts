/** Implements `server.reload` and `server.update`. Calls take effect in the order they are made. */
import { diffOptions, keepPorts, type LoadedOptions, mistakeWarnings } from "../../config/index.ts";
import type { FrondServer } from "../server.ts";
import { StartError } from "../../leaf/runtime/start-error.ts";
import type { WarningLog } from "./warning-log.ts";
import { loginsDiffer } from "../login/auth-options.ts";
import { omittedProtections } from "./reload-protections.ts";
import {
  type CheckedStart,
  checkStart,
  checkUpdate,
  type OptionChanges,
  type StartOptions,
} from "./start-options.ts";

type Call = "reload" | "update";

interface Change extends CheckedStart {
  /** Whether the hook is asked again about the connections that it admitted. */
  readonly asksHook: boolean;
}

export class Reconfiguration {
  readonly #server: FrondServer;
  readonly #log: WarningLog | null;
  #last: Promise<unknown> = Promise.resolve();

  constructor(server: FrondServer, log: WarningLog | null) {
    this.#server = server;
    this.#log = log;
  }

  reload(input: StartOptions): Promise<void> {
    const checked = checkStart(input, this.#server.platform.files.config);
    return this.#enqueue("reload", (current) => {
      const { options } = checked.loaded;
      const hasCheck = (checked.authenticate ?? this.#server.authentication.program.check) !== null;
      const text = omittedProtections(current, options, input, hasCheck);
      if (text === null) return { ...checked, asksHook: true };
      const [refusal] = diffOptions(current.options, keepPorts(options, current.options)).refusals;
      throw refusal === undefined
        ? new StartError("BAD_OPTIONS", text)
        : new StartError("NEEDS_RESTART", `${refusal}\n${text}`);
    });
  }

  update(changes: OptionChanges | StartOptions): Promise<void> {
    return this.#enqueue("update", (current) => {
      const checked = checkUpdate(current, changes, this.#server.platform.files.config);
      // Programs revoke users with an empty update.
      const isEmpty = Object.values(changes).every((value) => value === undefined);
      const asksHook =
        isEmpty ||
        checked.authenticate !== null ||
        loginsDiffer(current.options, checked.loaded.options);
      return { ...checked, asksHook };
    });
  }

  #enqueue(call: Call, check: (current: LoadedOptions) => Change): Promise<void> {
    const done = this.#last.then(() => this.#apply(call, check));
    this.#last = done.catch(() => {});
    return done;
  }

  async #apply(call: Call, check: (current: LoadedOptions) => Change): Promise<void> {
    const server = this.#server;
    server.checkRunning();
    const { options, origin } = server;
    if (origin === null) throw new StartError("BAD_OPTIONS", "the server's options have no source");
    const { loaded, log, authenticate, asksHook } = check({ options, origin, warnings: [] });
    await server.reload(loaded.options, loaded.origin, authenticate, asksHook);
    this.#log?.use(loaded.options, log);
    // An update does not repeat the warnings about the options that it leaves alone.
    const before = call === "update" ? origin.places : undefined;
    this.#log?.mistakes(mistakeWarnings(loaded.origin.places, before));
  }
}
