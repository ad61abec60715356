/** Checks the input of `server.remotes` with the option tables. */
import {
  type LeafRemoteOptions,
  type LoadedOptions,
  mistakeWarnings,
  type Options,
  optionsFromObject,
  refuseIdleProtections,
  type RemoteOptionsInput,
  validateOptions,
} from "../../config/index.ts";
import type { Platform } from "../platform.ts";
import { StartError } from "../start-error.ts";
import type { RemoteReader } from "./remotes.ts";

/** `warn` gets the likely mistakes in each accepted remote. */
export function remoteReader(
  server: {
    readonly options: Options;
    readonly platform: Platform;
  },
  warn?: (warnings: readonly string[]) => void,
): RemoteReader<RemoteOptionsInput> {
  const parse = (input: RemoteOptionsInput): LoadedOptions =>
    optionsFromObject({ leafnodes: { remotes: [input] } }, server.platform.files.config);
  return {
    remote(input) {
      const { options, origin } = parse(input);
      const remote = options.leafnodes.remotes[0] as LeafRemoteOptions;
      const leafnodes = { ...server.options.leafnodes, remotes: [remote] };
      const faults = validateOptions({ ...server.options, leafnodes });
      if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
      refuseIdleProtections(origin.places);
      warn?.(mistakeWarnings(origin.places));
      return remote;
    },
    keys(given) {
      const credentials = "credentials" in given ? given.credentials : null;
      const nkey = "nkey" in given ? given.nkey : null;
      // The option parser validates the seed and the file name.
      parse({ url: "nats://hub", credentials, nkey });
      return { credentials: typeof credentials === "string" ? credentials : null, nkey };
    },
  };
}
