/** Adapts a program's link filter to the core's `CrossingFilter`. */
import type { LinkFilter } from "../../config/index.ts";
import { latin1ToUtf8, utf8ToLatin1, type CrossingFilter } from "../../core/index.ts";
import { headerBlock, parseHeaders } from "./message.ts";

export function crossingFilter(filter: LinkFilter): CrossingFilter {
  return ({ direction, subject, reply, header, payload }) => {
    const verdict = filter({
      direction,
      subject: latin1ToUtf8(subject),
      reply: latin1ToUtf8(reply),
      get headers() {
        return parseHeaders(header);
      },
      data: payload,
    });
    if (verdict === "keep" || verdict === "drop") return verdict;
    if (typeof verdict !== "object" || verdict === null) {
      throw new TypeError('expected "keep", "drop" or a change');
    }
    return {
      subject: verdict.subject === undefined ? null : utf8ToLatin1(verdict.subject),
      header: verdict.headers === undefined ? null : headerBlock(verdict.headers),
    };
  };
}
