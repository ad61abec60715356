/** A program written against this release. It must compile against every later one. */
import { startServer } from "frond";
import { loadConfigText } from "frond/config";

type Loaded = Awaited<ReturnType<typeof loadConfigText>>;
export const pinsNoAccount = ({ options }: Loaded): boolean | undefined => options.pinsNoAccount;

const server = await startServer({
  resolver: { type: "full", dir: "jwt", allowDelete: true, hardDelete: true },
  resolverPinnedAccounts: [],
  websocket: { port: -1, handshakeTimeout: "20s" },
});
await server.stop();
