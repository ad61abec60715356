/** A program written against this release. It must compile against every later one. */
import { type SpoolState, startServer } from "frond";
import { startLeaf } from "frond/browser";
import {
  FleetManager,
  type InitOptions,
  type Problem,
  type PruneOptions,
  type PruneReport,
  type RequestRow,
} from "frond/fleet";

const server = await startServer({
  leafnodes: {
    remotes: [
      {
        url: "tls://hub",
        token: "a",
        tokenAsUser: true,
        spool: { subjects: ["a"], timestamp: "json", acknowledge: true, batch: true },
      },
    ],
  },
});
await startLeaf({ remotes: [{ url: "wss://hub", token: "a", tokenAsUser: false }] });

/** Programs build these types by hand in their own tests, so a new member must be optional. */
export const batches: SpoolState["batches"] = { confirmed: 0, problem: "" };
export const problem: Problem = { code: "other", subcode: "", scope: "hub", text: "", remedy: "" };
export let pruned: PruneReport = { deleted: 0, kept: 0, forgotten: 0, summarized: 0, gaps: [] };
const row = { id: "1", name: "a", state: "done", answer: null, error: null } as const;
export let rows: RequestRow[] = [{ ...row, late: true, ack_only: true, pruned: true }];

const sizes: InitOptions = { maxBytes: 2, resultsMaxBytes: 1 };
const age: PruneOptions = { results: 0 };
const fleet = new FleetManager(await server.connect());
await fleet.init(sizes);
pruned = await fleet.prune(age);
rows = (await fleet.results("1")).filter((each) => each.late ?? each.ack_only ?? each.pruned);
