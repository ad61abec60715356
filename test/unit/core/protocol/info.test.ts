/** INFO lines whose common part is kept are those that would be made anew. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { type InfoFields, infoLine, InfoLines } from "../../../../src/core/protocol/info.ts";

const FIELDS: InfoFields = {
  server_id: "S",
  server_name: "ü",
  version: "2",
  proto: 1,
  go: "go",
  host: "0.0.0.0",
  port: 4222,
  headers: true,
  auth_required: false,
  max_payload: 1024,
  client_id: 1,
  client_ip: "127.0.0.1",
  nonce: undefined,
  cluster: "",
  connect_urls: [],
};

test("a cached INFO line is updated when its values change", () => {
  const lines = new InfoLines();
  const changes: readonly Partial<InfoFields>[] = [
    {},
    { client_id: 2, client_ip: undefined },
    { nonce: "abc" },
    { max_payload: 5, auth_required: true },
    { connect_urls: ["a:1"], cluster: "c" },
    { client_id: 3 },
    { connect_urls: ["a:1", "b:1"] },
  ];
  let fields = FIELDS;
  for (const change of changes) {
    fields = { ...fields, ...change };
    const own = lines.own(fields);
    const line = Buffer.concat([lines.before, Buffer.from(own), lines.behind]);
    equal(line.toString(), infoLine(fields));
  }
});
