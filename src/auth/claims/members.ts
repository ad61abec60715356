/** Reads parsed JSON whose shape has not been checked. */
export type Claims = Readonly<Record<string, unknown>>;

export const membersOf = (value: unknown): Claims =>
  typeof value === "object" && value !== null ? (value as Claims) : {};
