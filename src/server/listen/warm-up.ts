/**
 * Runs one subscription and one message through a scratch engine, once per process.
 *
 * V8 compiles a function at its first call, so the first SUB and PUB would take milliseconds. Some
 * clients send PING ahead of their pending commands and expect the results to follow the PONG
 * closely. The warm-up runs while the first client reads INFO, so that it does not delay the start.
 */
import { accept, newAttempt } from "../../auth/login-attempt.ts";
import { latin1Bytes } from "../../core/bytes/ascii.ts";
import { type Authenticator, Engine } from "../../core/index.ts";
import { setImmediate } from "../../transports/timers.ts";
import { now } from "../../runtime/clock.ts";
import { ConnectionHub } from "../../runtime/connection.ts";

/** Lines with two spaces, as some clients write them, take another path through the parser. */
const INPUT = [
  'CONNECT {"verbose":false}\r\n',
  "SUB warm.up  1\r\n",
  "PUB warm.up  2\r\nhi\r\n",
  "PUB warm.up 2\r\nhi\r\n",
];

const ANYONE: Authenticator = {
  required: () => false,
  advertised: () => false,
  admitsWithoutConnect: () => false,
  needsNonce: () => false,
  authenticate: (request) => accept(newAttempt(request, request.credentials), "", "$G"),
};

let isWarm = false;

/** Call this when a client has connected. The engine itself is not changed. */
export function warmUpSoon(engine: Engine): void {
  if (!isWarm) setImmediate(warmUp, engine);
  isWarm = true;
}

function warmUp({ options, world }: Engine): void {
  const outlet = new ConnectionHub();
  const engine = new Engine(options, { ...world, log: () => {} }, outlet, ANYONE);
  outlet.engine = engine;
  const { id } = engine.open("client", { host: "", port: 0, connectionType: "STANDARD" }, now());
  for (const text of INPUT) engine.receive(id, latin1Bytes(text), now());
}
