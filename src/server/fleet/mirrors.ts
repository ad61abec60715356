/** A device's mirrors: their problems for its status, and the office's request that creates diverged ones again. */
import { type Millis, printable, utf8Bytes, utf8Text } from "../../core/index.ts";
import { MIRROR_SUBJECT } from "../../fleet/contract/names.ts";
import type { DeviceProblem } from "../../fleet/contract/status.ts";
import { resultOf } from "../../fleet/device/headers.ts";
import type { Device, ServerRequests } from "../../fleet/device/device.ts";
import type { HubLink } from "../../fleet/device/hub-link.ts";
import type { Command } from "../../fleet/device/queue.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import type { FleetServer } from "./slot.ts";

/** A mirror gets this long, and the time that its link needs for an answer, to begin copying. */
const MIRROR_GRACE: Millis = 15_000;
const MAX_NAME = 255;

export function mirrorProblems(
  server: FleetServer,
  remote: Remote,
  { hub }: { readonly hub: Pick<HubLink, "link" | "answerTime"> | null },
  now: Millis,
): DeviceProblem[] {
  const streams = [...(server.jetstream.service?.view?.account(remote.account)?.streams() ?? [])];
  const mirrors = streams.flatMap((stream) =>
    stream.isMirror ? stream.sourcing().map((one) => ({ ...one, name: stream.name })) : [],
  );
  const diverged = mirrors.filter(({ divergence }) => divergence !== "").map(({ name }) => name);
  const isOnlyLink = server.remotes.all.length === 1 && server.options.leafnodes.port === 0;
  // An origin behind another link may only be cut off.
  const failing = mirrors.find(
    ({ divergence, state, inactiveSince, domain, lastError }) =>
      hub !== null &&
      divergence === "" &&
      state !== "active" &&
      lastError !== null &&
      (isOnlyLink || domain === hub.link.leaf?.remoteDomain) &&
      now > Math.max(inactiveSince, hub.link.opened) + MIRROR_GRACE + hub.answerTime,
  );
  const problems: DeviceProblem[] = [];
  if (diverged.length > 0)
    problems.push({
      code: "mirror_diverged",
      text: `has a mirror that has diverged, and keeps old values: ${diverged.join(", ")}`,
    });
  if (failing !== undefined)
    problems.push({
      code: "mirror_failing",
      text: `cannot update its mirror ${failing.name}: ${failing.lastError?.text}`,
    });
  return problems;
}

/**
 * The payload names one stream, or is empty for all. Only a mirror that has diverged is touched, so a
 * repeat after a crash is harmless. All other requests of the server go to `others`.
 */
export class MirrorRequests implements ServerRequests {
  readonly #server: FleetServer;
  readonly #device: Device;
  readonly #account: string;
  readonly #others: ServerRequests | null;
  readonly #waiting = new Set<Command>();
  #isClosed = false;
  #isBusy = false;
  /** An earlier run may have deleted a mirror, and not created it. */
  #isInterrupted: boolean;

  constructor(server: FleetServer, device: Device, account: string, others: ServerRequests | null) {
    this.#server = server;
    this.#device = device;
    this.#account = account;
    this.#others = others;
    this.#isInterrupted = device.queue.mirrors.length > 0;
    for (const command of device.queue.commands.values())
      if (isOwn(command)) this.#waiting.add(command);
  }

  get delay(): string {
    return this.#others?.delay ?? "";
  }

  takes(command: Command): boolean {
    return isOwn(command) || this.#others?.takes(command) === true;
  }

  add(command: Command): void {
    if (!isOwn(command)) return this.#others?.add(command);
    this.#waiting.add(command);
    this.#device.host.defer(() => this.#begin());
  }

  check(): void {
    this.#others?.check();
    this.#begin();
  }

  close(): void {
    this.#isClosed = true;
    this.#others?.close();
  }

  #begin(): void {
    const [{ queue, host }, { service }] = [this.#device, this.#server.jetstream];
    if (this.#isClosed || this.#isBusy) return;
    if (this.#isInterrupted && service !== null) {
      this.#isInterrupted = false;
      return this.#recreate(queue.mirrors, false, (isDone, text) =>
        host.log(isDone ? "notice" : "error", `Resumed the request ${MIRROR_SUBJECT}: ${text}`),
      );
    }
    for (const command of this.#waiting) {
      const validity = queue.commands.has(command.seq) ? queue.screen(command) : "removed";
      if (validity === "removed") this.#waiting.delete(command);
      const content = validity === "valid" ? queue.read(command) : null;
      if (content === null) continue;
      this.#waiting.delete(command);
      const name = utf8Text(content.payload.subarray(0, MAX_NAME)).trim();
      const metas = service?.divergedMirrors(this.#account, name) ?? null;
      if (service === null) this.#answer(command, "failed", "the device has no JetStream");
      else if (metas === null)
        this.#answer(command, "failed", `there is no mirror ${name}`.trimEnd());
      else if (metas.length === 0)
        this.#answer(command, "done", "no mirror has diverged, so nothing was deleted");
      else
        return this.#recreate(metas, true, (isDone, text) =>
          this.#answer(command, isDone ? "done" : "failed", text),
        );
    }
  }

  /** The queue holds the configurations while no stream does. After a failure, the next start creates the missing ones. */
  #recreate(
    metas: readonly string[],
    mayDelete: boolean,
    done: (isDone: boolean, text: string) => void,
  ): void {
    const { queue, host } = this.#device;
    const others = queue.mirrors.filter((meta) => !metas.includes(meta));
    const end = (isDone: boolean, text: string): void =>
      host.defer(() => {
        if (this.#isClosed) return;
        this.#isBusy = false;
        if (isDone) queue.mirrors = others;
        done(isDone, text);
        this.#begin();
      });
    this.#isBusy = true;
    queue.mirrors = [...others, ...metas];
    queue.sync((error) => {
      const { service } = this.#server.jetstream;
      if (this.#isClosed) return;
      if (error === null && service !== null)
        service.recreateMirrors(this.#account, metas, mayDelete, end);
      else end(false, error?.message ?? "the device has no JetStream");
    });
  }

  #answer(command: Command, state: "done" | "failed", text: string): void {
    const { queue, host } = this.#device;
    host.defer(() => {
      if (this.#isClosed || !queue.commands.has(command.seq)) return;
      // The status comes first, so that the fleet's list is up to date when the office has the answer.
      this.#device.report();
      const { header } =
        state === "done" ? resultOf("done") : resultOf("failed", "mirror not created");
      queue.answer(command.seq, { header, payload: utf8Bytes(printable(text)) });
    });
  }
}

const isOwn = ({ request, subject }: Command): boolean =>
  request !== null && subject.endsWith(`.${MIRROR_SUBJECT}`);
