/** The error with which a step of a fleet's set-up refuses its input, or reports its failure. */
export class SetupError extends Error {
  override name = "SetupError";
}

/** Receives a warning at once, because a report would be lost if a later step failed. */
export type Warn = (text: string) => void;
