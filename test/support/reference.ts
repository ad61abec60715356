/** The paths of the reference binaries that `scripts/checks/reference.mjs` installs. A missing binary is null. */
import { repoUrl } from "./root.ts";
type Find = (options: { install: boolean }) => string | null;

interface ReferenceScript {
  readonly referenceServer: Find;
  readonly referenceServer210: Find;
  readonly referenceCli: Find;
  readonly referenceNsc: Find;
  readonly referenceTelegraf: Find;
  readonly debianInfluxd: Find;
  readonly debianServer: () => string | null;
}

const url = repoUrl("scripts/checks/reference.mjs");
const script = (await import(url.href)) as ReferenceScript;

const FINDERS = {
  "nats-server 2.15.4": script.referenceServer,
  "nats-server 2.10.29": script.referenceServer210,
  "nats-server 2.9.10": script.debianServer,
  nats: script.referenceCli,
  nsc: script.referenceNsc,
  telegraf: script.referenceTelegraf,
  influxd: script.debianInfluxd,
};

export type ReferenceName = keyof typeof FINDERS;

export const referencePath = (name: ReferenceName): string | null =>
  FINDERS[name]({ install: false });
