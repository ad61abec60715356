/** The faults and changes that a random run injects. Each returns a description for the history. */
import type { Random } from "../../../../src/testing/simulator/random.ts";
import type { SimRemote } from "../../../../src/testing/simulator/sim-remote.ts";
import type { Simulation } from "../../../../src/testing/simulator/simulation.ts";
import { drawShaping } from "./system.ts";

type Fault = (sim: Simulation, random: Random) => string;

const HOUR = 3_600_000;

export const FAULTS = {
  cut: (sim, random) => {
    const remote = random.pick(sim.remotes);
    remote.connection?.cut();
    return `cuts ${remote.spec.id}`;
  },
  stall: (sim, random) => {
    const remote = random.pick(sim.remotes);
    const [duration, way] = [random.below(4000), random.pick(["both", "ab", "ba"] as const)];
    remote.connection?.stall(duration, way);
    return `stalls ${remote.spec.id} for ${duration} ms (${way})`;
  },
  "half-open": (sim, random) => {
    const remote = random.pick(sim.remotes);
    const way = random.pick(["both", "ab", "ba"] as const);
    remote.broke();
    remote.connection?.stall(Infinity, way);
    return `makes ${remote.spec.id} half-open (${way})`;
  },
  partition: (sim, random) => {
    const remote = random.pick(sim.remotes);
    const duration = random.below(5000);
    remote.isPartitioned = true;
    remote.connection?.cut();
    sim.clock.after(duration, () => (remote.isPartitioned = false));
    return `parts the ends of ${remote.spec.id} for ${duration} ms`;
  },
  "client-cut": (sim, random) => {
    const client = random.pick(sim.clients);
    client.connection?.cut();
    return `cuts ${client.name}`;
  },
  crash: (sim, random) => crash(sim, random, false),
  "power-loss": (sim, random) => crash(sim, random, true),
  reload: (sim, random) => {
    const server = random.pick([...sim.servers.values()]);
    if (server.isRunning) server.reload();
    return `reloads ${server.name}`;
  },
  reshape: (sim, random) => {
    const server = random.pick([...sim.servers.values()]);
    const shaping = drawShaping(random);
    server.shape(shaping);
    return `reloads ${server.name} with ${JSON.stringify(shaping)}`;
  },
  rotation: (sim, random) => {
    // Rotate only the leaf users, because clients share the other users.
    const own = sim.remotes.filter((remote) => remote.user.startsWith("leaf"));
    const { hub, user } = random.pick(own);
    const known = hub.authenticator.users.get(user);
    if (known !== undefined)
      hub.authenticator.users.set(user, { ...known, pass: String(random.below(1000)) });
    const delay = random.below(3000);
    sim.clock.after(delay, () => {
      const rotated = (remote: SimRemote): boolean => remote.hub === hub && remote.user === user;
      for (const remote of sim.remotes.filter(rotated)) {
        remote.pass = hub.authenticator.users.get(user)?.pass ?? "";
        if (remote.server.isRunning) remote.redial();
      }
    });
    return `rotates the password of "${user}" at ${hub.name}, which is told ${delay} ms later`;
  },
  clock: (sim, random) => {
    const by = random.pick([-HOUR, -1000, 1000, 24 * HOUR]);
    sim.setClock(by);
    return `sets all clocks by ${by} ms`;
  },
  defect: (sim, random) => {
    const server = random.pick([...sim.servers.values()]);
    server.mayThrow().arm();
    return `makes ${server.name} throw soon`;
  },
} satisfies Record<string, Fault>;

export type FaultKind = keyof typeof FAULTS;

function crash(sim: Simulation, random: Random, isSilent: boolean): string {
  const server = random.pick([...sim.servers.values()]);
  const duration = random.below(3000);
  if (!server.isRunning) return `finds ${server.name} down`;
  server.crash(isSilent);
  // Simulated clients send no pings, so cut their connections to make them notice.
  if (isSilent)
    for (const client of sim.clients) if (client.server === server) client.connection?.cut();
  sim.clock.after(duration, () => server.restart());
  return `${isSilent ? "takes the power from" : "crashes"} ${server.name} for ${duration} ms`;
}
