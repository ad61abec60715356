/** Two servers with a line between them, and copies of their stores. */
import type { Harness } from "../harness.ts";
import type { Routed } from "../memory-bus.ts";

/** Carries what a leaf link would. Returns the function that cuts it. */
export function connect(origin: Harness, target: Harness, isLost = () => false): () => void {
  const toOrigin = (message: Routed): void => {
    if (!isLost())
      origin.bus().route({ ...message, subject: message.subject.replace("$JS.far.", "$JS.") });
  };
  const toTarget = (subject: string, group = "") =>
    origin
      .bus()
      .listen(subject, (message) => isLost() || target.bus().route(message, subject), group);
  let deliveries = toTarget("none");
  const request = (message: Routed): void => {
    const { config = {} } = JSON.parse(message.body || "{}");
    if (config.deliver_subject === undefined) return toOrigin(message);
    deliveries.close();
    toOrigin(message);
    origin.advance();
    deliveries = toTarget(config.deliver_subject, config.deliver_group);
  };
  const fixed = [
    target.bus().listen("$JS.far.API.>", request),
    target.bus().listen("$JS.FC.>", toOrigin),
    origin.bus().listen("$JSC.R.*", (message) => isLost() || target.bus().route(message)),
  ];
  return () => [...fixed, deliveries].forEach((subscription) => subscription.close());
}

/** Copies the store while the server is stopped. Returns the function that puts the copy back. */
export function copyStore(h: Harness): (downFor?: number) => void {
  const { disk } = h;
  h.clock.wait((done) => h.js.stop(done));
  const files = disk.paths().map((path) => {
    const bytes = new Uint8Array(disk.size(path));
    disk.read(path, 0, bytes);
    return [path, bytes] as const;
  });
  h.restart({ kill: true });
  return (downFor = 0) => {
    for (const path of disk.paths()) disk.remove(path, () => {});
    for (const [path, bytes] of files) disk.write(path, 0, bytes, () => {});
    h.restart({ kill: true, downFor });
  };
}
