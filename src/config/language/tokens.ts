/** Lists the tokens of a configuration's text, which needs neither its includes nor its variables. */
import type { Token } from "./cursor.ts";
import { Lexer } from "./lexer.ts";

/** After a syntax error, the last token has the kind `error`. */
export function tokensOf(text: string): Token[] {
  // A space in place of a byte order mark keeps the offsets.
  const lexer = new Lexer(text.replace(/^\uFEFF/, " "), () => true);
  const tokens: Token[] = [];
  for (let token = lexer.next(); token.kind !== "end"; token = lexer.next()) {
    tokens.push(token);
    if (token.kind === "error") break;
  }
  return tokens;
}
