/** The consumers that a release recorded in an MQTT session keep their meaning. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "mqtt";
import { until } from "../../support/until.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { MEMBER, shareServer } from "./sample-share.ts";

for (const release of releasesWith("share"))
  test(`${release}: a group's member with new deny rules gets its part of the backlog`, async (t) => {
    const server = await shareServer(copyOf(release, "share"), "jobs.denied");
    t.after(() => server.stop());
    const member = connect(server.mqttUrl, { ...MEMBER, reconnectPeriod: 0 });
    t.after(() => member.end(true));
    const topics: string[] = [];
    member.on("message", (topic) => topics.push(topic));
    await until("the backlog", () => topics.length > 0);
    deepEqual(topics, ["jobs/allowed"]);
  });
