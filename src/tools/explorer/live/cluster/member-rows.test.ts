import assert from "node:assert/strict";
import test from "node:test";
import type { Sample } from "../../../../readers/cluster/probe/sample.ts";
import type { EndpointState } from "./endpoint-state.ts";
import { memberRows } from "./member-rows.ts";

test("members that share a client URL are not shown as down", () => {
  const url = "http://127.0.0.1:2379";
  const members = [1n, 2n].map((ID) => ({
    ID,
    name: `m${ID}`,
    peerURLs: [],
    clientURLs: [url],
    isLearner: false,
  }));
  const sample = { id: "1", version: "3.5.30", hasLeader: true, isLeader: true } as Sample;
  const endpoint: EndpointState = {
    ...({} as EndpointState),
    url,
    lastPoll: { kind: "responded" },
    sample,
    syncHistograms: [],
  };
  const roles = memberRows([endpoint], { clusterId: "c", members }).map(({ role }) => role);
  assert.deepEqual(roles, ["leader", "not asked"]);
});
