import assert from "node:assert/strict";
import test from "node:test";
import type { Visit } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import { Metrics } from "../../../../readers/cluster/probe/metrics.ts";
import { memberAt, rosterOf, straysAmong } from "./roster.ts";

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
  for (const other of ["db-1.db:2380", "db-1.d:2379", "db:2379"]) {
    assert.equal(nameAt(`http://${other}`), undefined);
  }
});

test("a member of another cluster is left over only if it has no leader, no higher revision, and the peer URL of a listed member", () => {
  const visit = (
    clusterId: string,
    ID: bigint,
    hasLeader: boolean,
    peerUrl: string,
    revision = 5,
  ): Visit => {
    const members = [{ ID, name: "m3", peerURLs: [peerUrl], clientURLs: [], isLearner: false }];
    const sample = {
      id: ID.toString(16),
      clusterId,
      hasLeader,
      revision,
      appliedIndex: 1,
    } as Visit["sample"];
    return { ...({} as Visit), sample, list: { clusterId, members } };
  };
  const leftOverName = (
    hasLeader: boolean,
    peerUrl: string,
    revision?: number,
  ): string | undefined => {
    const visits = new Map([
      ["new:1", visit("c2", 2n, true, "http://m3")],
      ["old:1", visit("c1", 1n, hasLeader, peerUrl, revision)],
    ]);
    return straysAmong(["old:1"], rosterOf(visits), visits, [])[0]!.leftOverName;
  };
  assert.equal(leftOverName(false, "http://m3"), "m3");
  assert.equal(leftOverName(false, "http://m3", 6), undefined);
  assert.equal(leftOverName(true, "http://m3"), undefined);
  assert.equal(leftOverName(false, "http://elsewhere"), undefined);
});

test("a second server with a member's IDs is a stray, and a second address of the member is not", () => {
  const visit = (endpoint: string, clientUrl: string, startSeconds: number, id = "1"): Visit => {
    const self = { ID: 1n, name: "m", peerURLs: [], clientURLs: [clientUrl], isLearner: false };
    return {
      ...({ probe: { endpoint } } as Visit),
      sample: { id: "1", clusterId: "c", appliedIndex: 1 } as Visit["sample"],
      list: { clusterId: "c", members: [self] },
      metrics: new Metrics(
        `etcd_server_id{server_id="${id}"} 1\nprocess_start_time_seconds ${startSeconds}\n`,
      ),
    };
  };
  const sameIdsAt = (second: Visit): (string | undefined)[] => {
    const visits = new Map([
      ["a:1", visit("a:1", "http://a:1", 100)],
      ["b:1", second],
    ]);
    return straysAmong(["a:1", "b:1"], rosterOf(visits), visits, []).map((each) => each.sameIdsAt);
  };
  assert.deepEqual(sameIdsAt(visit("b:1", "http://b:1", 100)), ["a:1"]);
  assert.deepEqual(sameIdsAt(visit("b:1", "http://a:1", 101)), ["a:1"]);
  assert.deepEqual(sameIdsAt(visit("b:1", "http://a:1", 100)), []);
  // A balancer has taken the metrics from another member.
  assert.deepEqual(sameIdsAt(visit("b:1", "http://a:1", 101, "2")), []);
});

test("of two clusters without a leader, the one that was restored a minute later is checked", () => {
  const visit = (clusterId: string, revision: number): Visit => ({
    ...({} as Visit),
    sample: { id: "1", clusterId, hasLeader: false, revision, appliedIndex: 1 } as Visit["sample"],
    list: { clusterId, members: [] },
  });
  const visits = new Map([
    ["old:1", visit("c1", 6_000_000_000_000)],
    ["new:1", visit("c2", 6_000_006_000_000)],
  ]);
  assert.equal(rosterOf(visits).clusterId, "c2");
});
