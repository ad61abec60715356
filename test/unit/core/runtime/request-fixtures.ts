/** Requesters and unanswered requests for the fairness tests. */
import assert from "node:assert/strict";
import {
  defineAccounts,
  emptySpec,
  type ImportSpec,
  type Link,
  utf8ToLatin1,
} from "../../../../src/core/index.ts";
import { type RequesterId } from "../../../../src/core/model/requests/requesters.ts";
import { Rig } from "../rig.ts";

/** Links of one user. */
export const REQUESTERS = Array.from({ length: 501 }, () => ({ user: "u" }));
export const requester = (i: number): RequesterId => REQUESTERS[i] as RequesterId;

export const IMPORT: ImportSpec = {
  kind: "service",
  account: "S",
  subject: "svc",
  to: "ask",
  share: false,
};

/** Requests of one client that nobody answers, and the most that a later call gives up at once. */
export function unanswered(
  text: (i: number) => string,
  maxCacheSize?: number,
): { rig: Rig; link: Link; most: (calls: number, call: (i: number) => void) => number } {
  const rig = new Rig(maxCacheSize === undefined ? {} : { maxCacheSize });
  const { engine } = rig;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", () => {});
  const link = rig.client("SUB box 1\r\nSUB box.* 2\r\n");
  for (let i = 0; i < 5000; i++) rig.send(link, text(i));
  const open = (): number => engine.account("S").responses?.size ?? 0;
  assert.equal(open(), 5000);
  const most = (calls: number, call: (i: number) => void): number => {
    let largest = 0;
    for (let i = 0; i < calls; i++) {
      const before = open();
      call(i);
      largest = Math.max(largest, before - open());
    }
    return largest;
  };
  return { rig, link, most };
}
