/** A check is good, bad or not checked, and the third is never shown as one of the others. */
import assert from "node:assert/strict";
import test from "node:test";
import type { PartSpace, RejectedPeer } from "../../../server/reports/host-page.ts";
import type { BackupPage } from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type JudgedCluster, judgeCluster, uncheckedIn } from "./judge-cluster.ts";
import { histogram, type MemberChange, sampleFacts } from "./test-support/sample-facts.ts";

const UNASKED = { member: { state: { unknown: "not asked", isUnasked: true } } };
const NO_PAGES = {
  pagesProblem: "only gRPC",
  host: { unknown: "only gRPC" },
  load: { unknown: "only gRPC" },
};
const LEADERLESS = { hasLeader: false, isLeader: false, read: { failure: "no leader" } };

function judge(members: readonly MemberChange[], more?: Partial<ClusterFacts>): JudgedCluster {
  return judgeCluster(sampleFacts(members, more), { flags: {}, variables: [] });
}

const found = ({ findings }: JudgedCluster): string[] =>
  findings.map(({ severity, code, members }) => `${severity} ${code} ${members.join()}`);
const unchecked = ({ checks }: JudgedCluster): string => uncheckedIn(checks).join("\n");

test("a member that was not asked is down only if the others show that they have no connection to it", () => {
  for (const first of [{ connectedPeers: ["a2", "a3"] }, NO_PAGES]) {
    const report = judge([first, UNASKED, UNASKED]);
    assert.deepEqual([report.verdict, found(report)], ["incomplete", []]);
    assert.match(unchecked(report), /^m2 and m3: not asked \(members, leader, incidents, /m);
  }
  assert.deepEqual(found(judge([{ connectedPeers: ["a2"] }, UNASKED, UNASKED])), [
    "warning member-down a3",
  ]);
});

test("a member without a leader proves no lost quorum while the others were not asked", () => {
  const { code, steps } = judge([LEADERLESS, UNASKED, UNASKED]).findings[0]!;
  assert.equal(code, "quorum-unknown");
  assert.match(steps[0]!.title, /^Run this check on the machines of m2 and m3/);
  assert.match(steps[1]!.title, /^Or, only if a majority is lost for good/);
});

test("the checks that need a member's pages are listed if those cannot be read", () => {
  const report = judge([NO_PAGES]);
  assert.deepEqual([report.verdict, found(report)], ["incomplete", []]);
  assert.match(unchecked(report), /^m1: only gRPC \(.*load, .*autopilot, backup\)$/);
});

test("a healthy verdict lists what the members do not report, and the skipped checks", () => {
  const report = judge([{ host: null }], { skipped: ["hashes"] });
  assert.equal(report.verdict, "healthy");
  assert.deepEqual(uncheckedIn(report.checks), [
    "m1: requests from another cluster are not reported (members)",
    "m1: whether a new member would reach it at https://m1:2380 (members)",
    "m1: the free disk space is not reported (size)",
    "skipped (hashes)",
  ]);
});

test("a stored peer URL that the member's settings contradict is a warning only where it is not in doubt", () => {
  const cases = [
    ["http://localhost:2380", "http://10.0.0.1:2380", 1, ["warning peer-url-differs a1"]],
    ["http://10.0.0.9:2380", "http://10.0.0.1:2380", 1, ["warning peer-url-differs a1"]],
    ["http://10.0.0.9:2380", "http://10.0.0.1:2380", 3, ["note peer-url-differs a1"]],
    ["http://m1:2380", "http://10.0.0.1:2380", 1, ["note peer-url-differs a1"]],
    ["http://localhost:2380", "http://127.0.0.1:2380", 1, []],
    ["http://10.0.0.1:2380", "http://localhost:2380", 1, []],
  ] as const;
  for (const [stored, own, size, expected] of cases) {
    const first = { member: { peerUrls: [stored] }, host: { peerUrls: [own], space: [] } };
    const findings = found(judge([first, {}, {}].slice(0, size))).filter(
      (each) => !each.includes("port-open"),
    );
    assert.deepEqual(findings, expected, `${stored} ${own}`);
  }
});

test("a disk without room for the log or for db is reported", () => {
  const cases: [Partial<PartSpace>, string[]][] = [
    [{ freeBytes: 0 }, ["critical disk-full a1"]],
    [{ canCreateFiles: false }, ["critical disk-full a1"]],
    [{ freeBytes: 63e6 }, ["warning disk-nearly-full a1"]],
    [{}, []],
  ];
  for (const [change, expected] of cases) {
    const space = [
      { part: "log", freeBytes: 64e6, neededBytes: 64e6, canCreateFiles: true, ...change },
    ];
    assert.deepEqual(found(judge([{ host: { peerUrls: [], space } }])), expected);
  }
});

test("a disk that is full before db reaches its quota is reported", () => {
  const cases: [freeBytes: number, change: Exclude<MemberChange, string>, expected: string[]][] = [
    [1e9, {}, ["warning disk-below-quota a1"]],
    [2e9, {}, ["warning disk-below-quota a1"]],
    [2.2e9, {}, ["warning disk-below-quota a1"]],
    [2.5e9, {}, []],
    [1.3e9, { dbBytes: 1.2e9, dbBytesInUse: 1.2e9 }, []],
    [1e9, { quota: { bytes: 0 } }, []],
    [0, {}, ["critical disk-full a1"]],
  ];
  for (const [freeBytes, change, expected] of cases) {
    const space = [{ part: "db", freeBytes, neededBytes: 16e6, canCreateFiles: true }];
    assert.deepEqual(found(judge([{ ...change, host: { peerUrls: [], space } }])), expected);
  }
});

test("the leadership is not moved to a member whose backup fails, or whose disk has not been seen to work", () => {
  const moves = ({ findings }: JudgedCluster): string[] =>
    findings.flatMap(({ steps }) =>
      steps.flatMap(({ commands }) => /move-leader (\w+)/.exec(commands.join())?.[1] ?? []),
    );
  const backupWith = (...problems: BackupPage["problems"]): MemberChange => ({
    backup: { ...({} as BackupPage), duty: "none", url: null, restore: null, problems },
  });
  const denied = backupWith({ task: "store", code: "BACKUP_DENIED", reason: "why" });
  assert.deepEqual(moves(judge([{ backup: null }, denied, backupWith()])), ["a3"]);
  const slow = { disk: { logSyncs: histogram(1000, 100), commits: histogram(9) } };
  const idle = { disk: { logSyncs: histogram(0), commits: histogram(0) } };
  assert.deepEqual(moves(judge([slow, idle, {}])), ["a3"]);
});

const rejecting = (...rejectedPeers: RejectedPeer[]): MemberChange => ({
  host: { peerUrls: ["https://m1:2380"], space: [], rejectedPeers },
});

test("a member that rejects another cluster is not healthy, and the step has all endpoints", () => {
  const caller = { clusterId: "c2", address: "10.0.0.2", peerUrl: "https://m2:2380" };
  const report = judge([rejecting(caller)]);
  assert.deepEqual(found(report), ["warning peers-rejected a1"]);
  const { summary, steps } = report.findings[0]!;
  assert.ok(summary.includes("10.0.0.2 (peer URL https://m2:2380) has the cluster ID c2"), summary);
  assert.equal(steps[0]!.template!.at(-1), "walnut doctor --endpoints=http://m1:2379,OTHERS");

  const strayEndpoints = [{ endpoint: "http://m2:2379", answer: { id: "b2", clusterId: "c2" } }];
  assert.deepEqual(found(judge([rejecting(caller)], { strayEndpoints })), [
    "critical endpoint-foreign b2",
  ]);
  assert.deepEqual(found(judge([rejecting()])), []);
});

test("a caller with this cluster ID has another history, and a hidden address is explained", () => {
  const { summary } = judge([rejecting({ clusterId: "c1" })]).findings[0]!;
  assert.match(
    summary,
    /a caller has this cluster ID, but another history\. Only root sees the addresses/,
  );
});

test("a member that has seen a wrong sum is not healthy, and gives up the leadership before it is stopped", () => {
  const seen = (hasWrongSum: boolean): MemberChange => ({
    host: { peerUrls: ["https://m1:2380"], space: [], rejectedPeers: [], hasWrongSum },
  });
  const firstLines = ({ findings }: JudgedCluster) =>
    findings[0]!.steps.map(({ commands, template }) => commands[0] ?? template!.at(-1));
  assert.deepEqual(found(judge([seen(false)])), []);
  assert.deepEqual(found(judge([seen(true)])), ["critical lost-write a1"]);
  assert.deepEqual(firstLines(judge([seen(true)])), ["walnut doctor DATA_DIR"]);
  assert.match(
    firstLines(judge([seen(true), {}, {}])).join("\n"),
    /move-leader a2.*\nwalnut doctor DATA_DIR$/,
  );
});

test("a leader that has found a damaged page in its db gives up the leadership", () => {
  const host = { peerUrls: ["https://m1:2380"], space: [], hasDamagedPage: true };
  const judged = judge([{ host }, {}, {}]);
  assert.deepEqual(found(judged), ["critical db-damaged a1"]);
  assert.match(judged.findings[0]!.steps[0]!.commands[0]!, /move-leader a2/);
});

test("a leader's lost write explains a follower that waits, and a hash that differs", () => {
  const host = { peerUrls: ["https://m1:2380"], space: [], hasWrongSum: true };
  const leader = {
    host,
    hash: { value: 8, revision: 400, compactRevision: 300 },
    connectedPeers: ["a2", "a3"],
  };
  const judged = judge([leader, {}, { member: { state: { unknown: "no answer" } } }]);
  assert.deepEqual(found(judged), [
    "critical lost-write a1",
    "critical members-differ a1",
    "warning member-unreachable a3",
  ]);
  assert.doesNotMatch(JSON.stringify(judged.findings), /cause is unknown|whose data is right/);
});
