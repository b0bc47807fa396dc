import assert from "node:assert/strict";
import test from "node:test";
import { memberAt } from "./roster.js";

test("a silent endpoint belongs to the one member whose host it abbreviates, or whose name its autopilot has", () => {
  const members = ["db-0.db.ns.svc", "db-1.db.ns.svc", "db.east", "db.west"].map((host, i) => ({
    id: String(i),
    name: `m${i}`,
    peerUrls: [],
    clientUrls: [`http://${host}:2379`],
    isLearner: false,
  }));
  const nameAt = (endpoint: string, pilotName?: string): string | undefined =>
    memberAt(
      endpoint,
      { clusterId: "1", listProblem: null, members },
      new Map([[endpoint, { unknown: "down" }]]),
      pilotName,
    )?.name;
  assert.equal(nameAt("http://db-1.db:2379"), "m1");
  assert.equal(nameAt("http://db-0.db.ns.svc.cluster.local:2379"), "m0");
  assert.equal(nameAt("http://localhost:1", "m2"), "m2");
  for (const other of ["db-1.db:2380", "db-1.d:2379", "db:2379"]) assert.equal(nameAt(`http://${other}`), undefined);
});
