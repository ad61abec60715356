/** Permissions to answer weigh what they keep on the heap. */
import assert from "node:assert/strict";
import type { Latin1 } from "../../../../src/core/bytes/ascii.ts";
import { TrackedReplies } from "../../../../src/core/model/requests/tracked-replies.ts";
import { CacheBudget } from "../../../../src/core/subject/cache-budget.ts";
import { held } from "../heap.ts";
import { slowTest } from "../../../support/slow.ts";

const MB = 1024 * 1024;
const LONG = "n".repeat(3800);

for (const isAnswered of [false, true])
  slowTest(
    `a reused reply subject is charged for the memory it holds${isAnswered ? ", also after its answer" : ""}`,
    () => {
      const budget = new CacheBudget(
        () => 64 * MB,
        () => {},
      );
      const [replies, from] = [new TrackedReplies(budget.share("A")), { user: "" }];
      const before = held();
      for (let i = 0; i < 3000; i++) {
        const text = (): Latin1 => Buffer.from(`${LONG}.${i}`).toString("latin1") as Latin1;
        replies.add(text(), from, 1);
        if (isAnswered) replies.delete(text());
        replies.add(text(), from, 1);
      }
      const bytes = held() - before;
      assert.ok(replies.size === 3000 && bytes < 1.3 * budget.used, `${bytes} for ${budget.used}`);
    },
  );
