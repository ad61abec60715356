/** Which folder is each spool's: the outcomes of `planFolders` for a start and for a reload. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../../src/config/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";
import type { DirectoryUse, Identity } from "../../../../src/runtime/spool/folders/ownership.ts";
import { planFolders } from "../../../../src/runtime/spool/folders/plan.ts";
import type { Action, Site } from "../../../../src/runtime/spool/folders/site.ts";
import { withIdentity } from "../../../../src/runtime/spool/identity.ts";
import { Templates } from "../../../../src/runtime/spool/templates.ts";
import { wantedSpools } from "../../../../src/runtime/spool/wanted.ts";
import type { SpoolOwner } from "../../../../src/spool/index.ts";

const FILE = "/etc/a.conf";

/** By default it has 3 messages, and the server "edge" wrote it for its remote to hub:1. */
interface Folder extends Partial<SpoolOwner> {
  readonly count?: number;
  readonly state?: "open" | "stand-in" | "ownerless" | "unreadable";
}

interface Case {
  /** By default, the server "edge" has one remote to hub:1, with its spool in /new. */
  readonly name?: string;
  readonly leafnodes?: string;
  /** By path. A start searches /old. A case with an open folder is a reload. */
  readonly folders: Record<string, Folder>;
  readonly identity?: Partial<Identity>;
  readonly use?: DirectoryUse;
  readonly sharesSpools?: boolean;
}

const remote = (port: number, place = 'dir: "/new"'): string =>
  `{ url: "nats://hub:${port}", spool { subjects: ["a"], ${place} } }`;
const remotes = (...list: string[]): string => `remotes [${list.join(", ")}]`;
const TEMPLATE = 'port: 7422, spools [{ user: "*", subjects: ["a.{{name()}}"], dir: "/new" }]';
const DEVICE = { kind: "leaf", peers: ["user d1"] } as const;

function siteOf({ name = "edge", leafnodes = remotes(remote(1)), ...given }: Case): Site {
  const text = `${name && `server_name: ${name}`}\nleafnodes { ${leafnodes} }`;
  const { options } = loadConfig({ ...nodeHost(), readFile: () => text }, FILE);
  const wanted = wantedSpools(options, options.leafnodes.remotes);
  const configured = wanted.map((one) => withIdentity(one, FILE));
  const all = Object.entries(given.folders).map(([path, { count = 3, state, ...fields }]) => {
    const [, directory = "", folder = ""] = /^(.*)\/(.*)$/.exec(path) ?? [];
    const base = { server: "edge", config: FILE, account: "$G", login: "", removed: false };
    const owner: SpoolOwner = { ...base, kind: "remote", peers: ["hub:1"], ...fields };
    return { directory, folder, owner, count, state };
  });
  const open = all.filter(({ state }) => state === "open" || state === "stand-in");
  const identity: Identity = {
    name,
    configFile: FILE,
    defaultName: undefined,
    source: "file",
    isOfOtherWorkingDirectory: () => false,
    ...given.identity,
  };
  const history = { identity, directories: new Map([["/old", given.use ?? null]]) };
  return {
    configured,
    devices: new Templates(configured, "$SYS"),
    directories: [...new Set([...configured, ...open].flatMap((one) => one.directory || []))],
    reader: {
      locate: (directory) => directory,
      pathOf: (directory, folder) => `${directory}/${folder}`,
      foldersIn: (directory) =>
        all
          .filter((one) => one.directory === directory && !open.includes(one))
          .map(({ folder, owner, state }) => ({
            folder,
            owner: state ? null : owner,
            ...(state === "unreadable" && { fault: new Error("EIO") }),
          })),
      backlogOf({ directory, folder }) {
        const count = given.folders[`${directory}/${folder}`]?.count ?? 3;
        return { count, bytes: 10 * count };
      },
    },
    open: open.map((one) => ({ ...one, label: "it", hasFailed: one.state === "stand-in" })),
    sharesSpools: given.sharesSpools === true,
    ...(open.length === 0 && { history }),
  };
}

function summary(action: Action): string {
  switch (action.kind) {
    case "move": {
      const { found, target, server } = action;
      return `move ${found.directory}/${found.folder} to ${target} as "${server}"`;
    }
    case "open": {
      const { wanted, directory, found, mustWork } = action;
      const place = directory === "" ? "memory" : `${directory}/${found?.folder ?? "(new)"}`;
      return `open ${place} for ${wanted.peer}${mustWork ? ", must work" : ""}`;
    }
    case "keep":
      return `keep ${action.open.folder} for ${action.wanted.peer}`;
    case "leave":
      return `leave ${action.found.folder}${action.isOrphan ? " as removed" : ""}`;
    case "warn":
      return `${action.level}: ${action.text.replace(/^The spool in .*? not sent: (.*?)\. .*/, "$1")}`;
    case "refuse":
      return `refuse: ${action.reason.replace(/;.*/, "")}`;
  }
}

const NEW = "open /new/(new) for hub:1";
const OPENS_X = "open /new/x for hub:1";
const NAMELESS = "warn: it has no server_name, so another server may have written it";
const nameless = { name: "", folders: { "/old/x": { server: "" } } };

const CASES: [string, Case, string[]][] = [
  ["a first start creates a folder", { folders: {} }, [NEW]],
  ["a restart opens its folder", { folders: { "/new/x": {} } }, [OPENS_X]],
  ["a backlog follows a new hub", { folders: { "/new/x": { peers: ["old:1"] } } }, [OPENS_X]],
  [
    "a new hub gets neither of two backlogs",
    { folders: { "/new/x": { peers: ["old:1"] }, "/new/y": { peers: ["old:2"] } } },
    [NEW, "leave x as removed", "leave y as removed"],
  ],
  [
    "a new hub does not get the backlog of a removed remote",
    { folders: { "/new/x": { peers: ["old:1"], removed: true } } },
    [NEW, "leave x"],
  ],
  [
    "a remote takes an unreadable folder of its account, not a second one",
    { folders: { "/new/_G_x": { state: "unreadable" } } },
    ["open /new/_G_x for hub:1"],
  ],
  [
    "a folder with another name and no owner stays",
    { folders: { "/new/x": { state: "ownerless" } } },
    [NEW, "leave x"],
  ],
  [
    "another server's backlog refuses the start, and nothing moves",
    { folders: { "/old/x": {}, "/new/y": { server: "other", peers: ["hub:2"] } } },
    ['refuse: /new/y belongs to another server, "other", and holds 3 messages'],
  ],
  [
    "another server's empty spool refuses nothing",
    { folders: { "/new/x": { server: "other", count: 0 } } },
    [OPENS_X],
  ],
  [
    "tabs share a backlog under any name",
    { folders: { "/new/x": { server: "other" } }, sharesSpools: true },
    [OPENS_X],
  ],
  [
    "a packaged device renames the backlog of its former name",
    { folders: { "/new/x": { server: "former" } }, identity: { defaultName: "" } },
    ['move /new/x to /new as "edge"', OPENS_X],
  ],

  [
    "its own folder moves to the new directory",
    { folders: { "/old/x": {} } },
    ['move /old/x to /new as "edge"', OPENS_X],
  ],
  [
    "a packaged device moves and renames the folder of its former name",
    { folders: { "/old/x": { server: "former" } }, identity: { defaultName: "" } },
    ['move /old/x to /new as "edge"', OPENS_X],
  ],
  [
    "a folder stays if its link has one in the new directory",
    { folders: { "/old/y": {}, "/new/x": {} } },
    ["warn: its link already has /new/x", OPENS_X],
  ],
  [
    "of two folders of one link, the second stays",
    { folders: { "/old/x": {}, "/old/y": {} } },
    ['move /old/x to /new as "edge"', "warn: its link already has /new/x", OPENS_X],
  ],
  [
    "a folder stays if its link is now in memory",
    { leafnodes: remotes(remote(1, "store: memory")), folders: { "/old/x": {} } },
    ["warn: its link now has store: memory", "open memory for hub:1"],
  ],
  [
    "a folder stays if no link has its address",
    { folders: { "/old/x": { peers: ["old:1"] } } },
    ["warn: no configured link has its address and login", NEW],
  ],
  [
    "an empty folder stays without a warning",
    { folders: { "/old/x": { peers: ["old:1"], count: 0 } } },
    [NEW],
  ],
  [
    "a folder with another name stays",
    { folders: { "/old/x": { server: "other" } } },
    ['warn: it belongs to the server "other"', NEW],
  ],
  [
    "the folder of a server that shares the file is only a notice",
    { folders: { "/old/x": { server: "other" } }, identity: { source: "other" } },
    ['notice: it belongs to the server "other"', NEW],
  ],
  [
    "the folder of another name and file is ignored",
    { folders: { "/old/x": { server: "other", config: "/etc/b.conf" } } },
    [NEW],
  ],
  [
    "an unreadable folder of a recorded directory is named",
    { folders: { "/old/x": { state: "unreadable" } }, use: { isIdentifiedByFile: true, cwd: "" } },
    ["warn: /old/x may hold spooled messages, but cannot be read (EIO)", NEW],
  ],
  ["without a name, the file's folder moves", nameless, ['move /old/x to /new as ""', OPENS_X]],
  [
    "without a name, a server with flags moves nothing",
    { ...nameless, identity: { source: "other" } },
    [NAMELESS, NEW],
  ],
  [
    "without a name, the folder of a server with flags stays",
    { ...nameless, use: { isIdentifiedByFile: false, cwd: "" } },
    [NAMELESS, NEW],
  ],
  [
    "without a name, the folder of another working directory stays",
    { ...nameless, identity: { isOfOtherWorkingDirectory: () => true } },
    [NAMELESS, NEW],
  ],

  [
    "a template opens the folder of each device",
    { leafnodes: TEMPLATE, folders: { "/new/x": DEVICE } },
    ["open /new/x for user d1"],
  ],
  [
    "a device's folder follows its template",
    { leafnodes: TEMPLATE, folders: { "/old/x": DEVICE } },
    ['move /old/x to /new as "edge"', "open /new/x for user d1"],
  ],

  [
    "a reload keeps an open spool for a new hub",
    { leafnodes: remotes(remote(2)), folders: { "/new/x": { state: "open" } } },
    ["keep x for hub:2"],
  ],
  [
    "a remote that returns gets its own folder, not the spool of one that leaves",
    {
      folders: { "/new/y": { state: "open", peers: ["hub:2"] }, "/new/x": { removed: true } },
    },
    [OPENS_X],
  ],
  [
    "a reload cannot move a backlog",
    { folders: { "/old/x": { state: "open" } } },
    ["refuse: it holds 3 messages in /old/x"],
  ],
  [
    "a reload replaces an empty spool only by one that works",
    { folders: { "/old/x": { state: "open", count: 0 } } },
    [`${NEW}, must work`],
  ],
  [
    "a reload may replace one stand-in by another",
    { folders: { "/old/x": { state: "stand-in", count: 0 } } },
    [NEW],
  ],
];

for (const [title, given, expected] of CASES)
  test(title, () => deepEqual(planFolders(siteOf(given)).map(summary), expected));
