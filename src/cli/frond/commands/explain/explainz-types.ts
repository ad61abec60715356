/** The types of the `/explainz` response, limited to the fields that the command prints. */

export interface Verdict {
  readonly crosses: boolean;
  readonly reasons?: readonly {
    readonly rule: string;
    readonly text: string;
    readonly where?: string;
  }[];
  readonly note?: string;
}

export interface Answer {
  readonly server_name: string;
  readonly account: string;
  readonly account_known: boolean;
  readonly subject: string;
  readonly links: readonly {
    readonly url: string;
    readonly state: string;
    readonly role: string;
    readonly remote_id: number | null;
    readonly remote_server?: string;
    readonly remote_account?: string;
    readonly last_error?: string;
    readonly out: Verdict;
    readonly in: Verdict;
  }[];
  readonly members?: readonly {
    readonly name: string;
    readonly out: Verdict;
    readonly in: Verdict;
  }[];
  readonly gateways?: Answer["members"];
  readonly notes?: readonly string[];
  /** No server was asked: the verdicts say only what the configuration file allows. */
  readonly from_file?: boolean;
}

export interface Question {
  readonly subject: string;
  readonly account: string;
}
