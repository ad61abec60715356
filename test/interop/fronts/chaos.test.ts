/** The fleet's chaos test, with two fronts between the balancer and the members. */
import { test } from "node:test";
import { killAtRandom } from "../fleet-chaos.ts";
import { haproxy } from "../fleet-cluster.ts";
import { natsServer, skipWithout } from "../servers.ts";

test(
  "random kills of members, fronts and devices behind haproxy lose no command",
  { skip: skipWithout(natsServer, haproxy) },
  (t) => killAtRandom(t, 2),
);
