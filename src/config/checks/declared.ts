/** Checks the declared streams and buckets against each other and against the accounts. */
import { PatternIndex, textsCollide } from "../../core/index.ts";
import { quote } from "../language/value.ts";
import type { Options } from "../options.ts";
import { GLOBAL_ACCOUNT } from "../tables/authorization.ts";
import { isAccountId } from "./nkey-format.ts";

interface Entry {
  /** Such as `the bucket "state"`. */
  readonly title: string;
  readonly account: string;
  /** The name of its stream, in lower case. */
  readonly key: string;
  readonly subjects: readonly string[];
}

function entriesOf({ streams, buckets }: Options["jetstream"]): Entry[] {
  return [
    ...streams.map(({ name, account, subjects }) => ({
      title: `the stream ${quote(name)}`,
      account,
      key: name.toLowerCase(),
      subjects,
    })),
    ...buckets.map(({ name, account, mirror }) => ({
      title: `the bucket ${quote(name)}`,
      account,
      key: `kv_${name.toLowerCase()}`,
      subjects: mirror === null ? [`$KV.${name}.>`] : [],
    })),
  ];
}

/** `system` is the name of the system account. */
export function declarationFault(options: Options, system: string): string | null {
  if (!options.jetstream.enabled) return null;
  const byAccount = new Map<string, { keys: Set<string>; index: PatternIndex<Entry> }>();
  for (const entry of entriesOf(options.jetstream)) {
    const { title, account, key, subjects } = entry;
    const earlier = byAccount.get(account) ?? { keys: new Set(), index: new PatternIndex() };
    const fault = earlier.keys.size === 0 ? accountFault(options, account, system) : null;
    if (fault !== null) return `${title} is declared in the account ${quote(account)}, ${fault}`;
    if (earlier.keys.has(key))
      return `${title} is declared twice: names must differ in more than their letter case`;
    for (const other of earlier.index.overlapping(subjects)) {
      if (subjects.some((own) => other.subjects.some((one) => textsCollide(own, one))))
        return `the subjects of ${other.title} and of ${title} overlap`;
    }
    earlier.keys.add(key);
    earlier.index.set(entry, subjects);
    byAccount.set(account, earlier);
  }
  return null;
}

function accountFault(options: Options, account: string, system: string): string | null {
  if (account === system) return "which is the system account and has no JetStream";
  if (options.operator.length + options.trustedKeys.length > 0)
    return isAccountId(account) ? null : "but in operator mode, account must be a public key";
  const listed = (options.accounts ?? []).filter(({ name }) => name !== system);
  const found = listed.find(({ name }) => name === account);
  if (found !== undefined && found.jetstream !== null) return null;
  if (account !== GLOBAL_ACCOUNT)
    return found === undefined ? "which does not exist" : "which has no JetStream";
  return listed.every(({ name }) => name === GLOBAL_ACCOUNT)
    ? null
    : "which has no JetStream beside other accounts: set the entry's option account";
}
