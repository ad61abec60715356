/**
 * State machines as tables: for each state, the allowed events and their next states.
 * `docs/internals/lifecycle.md` is generated from them. An event that a state does not list is a bug, and
 * throws.
 */
export type StateTable<State extends string, Event extends string> = Readonly<
  Record<State, Readonly<Partial<Record<Event, State>>>>
>;

/** The state that `event` leads to. `what` names the machine in the error. */
export function nextState<State extends string, Event extends string>(
  table: StateTable<State, Event>,
  state: State,
  event: Event,
  what: string,
): State {
  const next: State | undefined = table[state][event];
  if (next === undefined) throw new Error(`a ${what} that is ${state} cannot "${event}"`);
  return next;
}
