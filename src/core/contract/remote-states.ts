/**
 * The state changes of a leaf remote, which `docs/internals/lifecycle.md` draws. A remote derives its state
 * from its attempts, so `test/simulated/lines/states.test.ts` compares this table with what a real one does.
 */
const ENDS = { disable: "disabled", remove: "stopped" } as const;

export const REMOTE_STATES = {
  disabled: { load: "waiting", enable: "connecting", remove: "stopped" },
  waiting: { dial: "connecting", ...ENDS },
  connecting: { connected: "handshake", failed: "waiting", ...ENDS },
  handshake: { accepted: "up", failed: "waiting", "failed beside a dial": "connecting", ...ENDS },
  up: { lost: "waiting", "lost beside a dial": "connecting", replaced: "handshake", ...ENDS },
  stopped: {},
} as const;
