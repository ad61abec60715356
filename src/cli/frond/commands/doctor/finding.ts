/** The doctor's findings. Each has a problem, its location, its consequence and a fix. */
import type { LoadedOptions, Place, PlaceStep } from "../../../../config/index.ts";
import { defaultName, nameIn } from "../../../packaged-name.ts";

/** `error`: something will not work. `warning`: something may fail later. `note`: information. */
export type Severity = "error" | "warning" | "note";

export interface Finding {
  readonly severity: Severity;
  readonly place: Place | null;
  readonly problem: string;
  readonly why: string;
  readonly fix: string;
}

/** A port, and what a peer without credentials gets there. */
interface PortRow {
  readonly name: string;
  readonly address: string;
  readonly tls: "on" | "off" | "optional";
  readonly stranger: string;
}

/** One configuration and the findings in it so far. */
export class Examination {
  readonly file: string;
  readonly loaded: LoadedOptions;
  readonly findings: Finding[] = [];
  readonly ports: PortRow[] = [];
  /** The findings about ports that admit a stranger. */
  readonly openings: Finding[] = [];
  /** The name that the Debian package gives to a server without `server_name`. */
  readonly defaultName: string | undefined;

  constructor(file: string, loaded: LoadedOptions) {
    const { storeDir } = loaded.options;
    this.defaultName = defaultName(file) ?? (storeDir ? nameIn(storeDir) : undefined);
    this.file = file;
    this.loaded = loaded;
  }

  /** Adds a finding at an option, or at the nearest part of its path that the file has. */
  add(
    severity: Severity,
    steps: readonly PlaceStep[],
    [problem, why, fix]: readonly [problem: string, why: string, fix: string],
  ): void {
    const place = this.loaded.origin.places.of(...steps);
    this.findings.push({ severity, place: place ?? this.#top(), problem, why, fix });
  }

  /** Adds the latest finding to `openings`. */
  markOpen(): void {
    this.openings.push(...this.findings.slice(-1));
  }

  /** Whether the file itself names an option. */
  has(...steps: readonly PlaceStep[]): boolean {
    return this.loaded.origin.places.node(...steps) !== null;
  }

  /** An option's string as written in the file, before parsing. */
  raw(...steps: readonly PlaceStep[]): string | null {
    const value = this.loaded.origin.places.node(...steps)?.value;
    return value?.kind === "string" ? value.text : null;
  }

  #top(): Place {
    return { file: this.file, line: 0, column: 0, path: null };
  }
}
