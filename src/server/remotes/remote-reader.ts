/** Checks the input of `server.remotes` with the option tables. */
import {
  type LeafRemoteOptions,
  type Options,
  optionsFromObject,
  type RemoteOptionsInput,
  validateOptions,
} from "../../config/index.ts";
import type { Platform } from "../platform.ts";
import { StartError } from "../start-error.ts";
import type { RemoteReader } from "./remotes.ts";

export function remoteReader(server: {
  readonly options: Options;
  readonly platform: Platform;
}): RemoteReader<RemoteOptionsInput> {
  const parse = (input: RemoteOptionsInput): LeafRemoteOptions => {
    const all = { leafnodes: { remotes: [input] } };
    const { options } = optionsFromObject(all, server.platform.files.config);
    return options.leafnodes.remotes[0] as LeafRemoteOptions;
  };
  return {
    remote(input) {
      const remote = parse(input);
      const leafnodes = { ...server.options.leafnodes, remotes: [remote] };
      const faults = validateOptions({ ...server.options, leafnodes });
      if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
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
