/**
 * Lives as tables: for each state, the events that may happen in it and where they lead. `docs/lifecycle.md` is made
 * from them. An event that a state does not list is a programmer's error, and throws.
 */
export type Life<State extends string, Event extends string> = Readonly<
  Record<State, Readonly<Partial<Record<Event, State>>>>
>;

/** Where `event` leads from `state`; `what` is for the error. */
export function after<State extends string, Event extends string>(
  life: Life<State, Event>,
  state: State,
  event: Event,
  what: string,
): State {
  const next: State | undefined = life[state][event];
  if (next === undefined) throw new Error(`a ${what} that is ${state} cannot "${event}"`);
  return next;
}
