/** What an operator sees of a fleet: the list, the metrics of `frond fleet serve`, and the example alerts. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { type ProblemCode, problemOf } from "../../../src/fleet/contract/problems.ts";
import { checkAlerts } from "../fleet-office/alert-rules.ts";
import { eventually, type FrontedFleet, type Machine } from "./site.ts";

const COMPLETE = /^frond_fleet_complete 1$/m;
const NO_FAULT = /^frond_device_up.* 0$|^frond_device_problem\{/m;
/** After several outages, a device may have used up its budget for statuses, and reports the end of this an hour later. */
const LATE = /^.*readings_waiting.*\n/gm;

/** For example "member_missing acme-hub-3". */
const problemsIn = (scrape: string): string[] =>
  [...scrape.matchAll(/^frond_fleet_problem\{code="(\w+)".*?(?:server_name="(.*)")?\} 1$/gm)].map(
    ([, code, name]) => (name === undefined ? `${code}` : `${code} ${name}`),
  );

export class Watch {
  readonly #fleet: FrontedFleet;
  readonly #command: string;
  readonly #url: string;

  /** With `via`, the office dials only that member. Resolves when the fleet shows no problem. */
  static async start(fleet: FrontedFleet, via?: Machine): Promise<Watch> {
    const server = via ? `-s tls://${via.host}:${fleet.site.ports.port}` : "";
    // The tests' longer timeout would hide how a user's command meets a silent member.
    const command = `frond --context acme --timeout 5s ${server} fleet`;
    const serve = fleet.site.background(`${command} serve --port 0`);
    const watch = new Watch(fleet, command, (await serve.said(/\S+\/metrics/))[0]);
    await watch.isClear();
    return watch;
  }

  private constructor(fleet: FrontedFleet, command: string, url: string) {
    this.#fleet = fleet;
    this.#command = command;
    this.#url = url;
  }

  list(): ReturnType<FrontedFleet["shell"]> {
    return this.#fleet.shell(this.#command);
  }

  /** Waits for a list with this exit code whose text passes the check. */
  async lists(code: number, check: (text: string) => boolean): Promise<string> {
    let last = { code: null as number | null, text: "" };
    await eventually(
      () => `another list than this, with exit code ${last.code}:\n${last.text}`,
      async () => (last = await this.list()).code === code && check(last.text.replaceAll(LATE, "")),
    );
    return last.text;
  }

  /** Waits for a scrape that passes the check, within Prometheus's default timeout. */
  scrape(check: (text: string) => boolean): Promise<string> {
    let text = "";
    return eventually(
      () => `another scrape than this:\n${text.replaceAll(/^#.*\n/gm, "")}`,
      async () => {
        const answer = await fetch(this.#url, { signal: AbortSignal.timeout(10_000) });
        text = (await answer.text()).replaceAll(LATE, "");
        return check(text) && text;
      },
    );
  }

  /** The scrape of a fleet that works, and has just these problems. */
  #scrapeWith(...problems: readonly string[]): Promise<string> {
    return this.scrape(
      (text) =>
        COMPLETE.test(text) && !NO_FAULT.test(text) && problemsIn(text).join() === problems.join(),
    );
  }

  /**
   * Waits until this is the only problem. The list must name the machine and the remedy and exit
   * with 0, and the problem's alert must fire. Resolves with the scrape.
   */
  async shows(code: ProblemCode, machine: Machine, detail = /./): Promise<string> {
    const name = machine.serverName;
    ok(name);
    const { remedy } = problemOf(code, "");
    await this.lists(0, (text) => {
      const [line = "", ...others] = warningsIn(text);
      return (
        others.length === 0 && line.includes(name) && detail.test(line) && line.endsWith(remedy)
      );
    });
    const scrape = await this.#scrapeWith(`${code} ${name}`);
    checkAlerts([scrape], ["FrondFleetHubProblem"]);
    return scrape;
  }

  /** Waits until the office cannot read the devices. The list must say why, and the alerts must fire. */
  async fails(reason: RegExp, lacksQuorum = false): Promise<void> {
    await this.lists(1, (text) => reason.test(text));
    const problem = lacksQuorum ? "no_quorum" : "";
    const scrape = await this.scrape(
      (text) => /^frond_fleet_complete 0$/m.test(text) && problemsIn(text).join() === problem,
    );
    checkAlerts([scrape], ["FrondFleetIncomplete", ...(problem ? ["FrondFleetHubProblem"] : [])]);
  }

  /** Waits until neither the list nor the metrics have a problem. */
  async isClear(): Promise<void> {
    await this.lists(0, (text) => warningsIn(text).length === 0);
    await this.#scrapeWith();
  }

  /** Unlike `isClear`, it allows no passing problem. */
  async staysClear(): Promise<void> {
    const { code, text } = await this.#fleet.shell(this.#command.replace("--timeout 5s", ""));
    deepEqual(warningsIn(text), []);
    equal(code, 0, text);
    checkAlerts([await this.#scrapeWith()], [], 30);
  }
}

const warningsIn = (text: string): string[] => text.match(/^frond: warning: .*$/gm) ?? [];
