/** Seeded histories: a mirror or source between two servers, over a line that loses messages, with power failures. */
import { equal } from "node:assert/strict";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { slowTest } from "../../../support/slow.ts";
import { Harness } from "../harness.ts";
import { connect } from "./pair.ts";
import { seedsOf } from "../../../support/seeds.ts";

const CASES = ["limits", "workqueue"].flatMap((retention) =>
  ["source", "mirror"].map((kind) => [retention, kind]),
);

for (const [retention, kind] of CASES) {
  slowTest(`a ${kind} copies every message of a ${retention} stream once and in order`, () => {
    for (const seed of seedsOf(10)) {
      const random = new Random(seed);
      const [origin, target] = [new Harness({ syncInterval: "always" }), new Harness()];
      origin.addStream({ retention });
      const from = { name: "S", external: { api: "$JS.far.API" } };
      target.addStream({
        subjects: undefined,
        ...(kind === "mirror" ? { mirror: from } : { sources: [from] }),
      });
      target.restart();
      let lossRate = 0.1;
      const isLost = (): boolean => random.next() < lossRate;
      const pass = (duration: number): void => {
        for (let passed = 0; passed < duration; passed += 100)
          [origin, target].forEach((h) => h.advance(100));
      };
      let cut = connect(origin, target, isLost);
      const sent: string[] = [];
      for (let step = 0; step < 40; step++) {
        const draw = random.next();
        for (let left = draw < 0.6 ? 3 : 0; left > 0; left--) {
          equal(origin.publish("s.a", String(sent.length)).error, undefined);
          sent.push(String(sent.length));
        }
        pass(random.next() * 1500);
        if (draw < 0.8) continue;
        cut();
        const failing = draw < 0.9 ? target : origin;
        failing.disk.powerOff();
        failing.restart({ kill: true });
        cut = connect(origin, target, isLost);
      }
      lossRate = 0;
      pass(60_000);
      equal(
        target
          .messages()
          .map(({ body }) => body)
          .join(),
        sent.join(),
        `seed ${seed}`,
      );
      equal(origin.state().messages, retention === "limits" ? sent.length : 0, `seed ${seed}`);
    }
  });
}
