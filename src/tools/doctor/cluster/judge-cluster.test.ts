import assert from "node:assert/strict";
import test from "node:test";
import { PREVIOUS_RELEASE } from "./checks/versions.ts";
import { commandLine, type Connection } from "../../../readers/cluster/command-lines.ts";
import type { CertificateFacts } from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import type { Finding } from "./finding.ts";
import { type ClusterVerdict, judgeCluster } from "./judge-cluster.ts";
import { histogram, type MemberChange, sampleFacts as facts } from "./test-support/sample-facts.ts";

const PLAIN: Connection = { flags: {}, variables: [] };

const all = (change: MemberChange): ClusterFacts => facts([change, change, change]);
const third = (change: MemberChange): ClusterFacts => facts([{}, {}, change]);
const hash = (value: number, compactRevision = 300): MemberChange => ({
  hash: { value, revision: 400, compactRevision },
});
const DENIED = { unknown: "permission denied" };
const LEADERLESS = { hasLeader: false, isLeader: false, read: { failure: "no response in time" } };
const LEARNER = {
  member: { isLearner: true },
  read: { unknown: "learner" },
  hash: { unknown: "learner" },
};
const NOSPACE = { alarms: [{ type: "NOSPACE", member: "a1" }] };
const CORRUPT = { alarms: [{ type: "CORRUPT", member: "a3" }] };
const FULL = { dbBytes: 2e9, dbBytesInUse: 1.9e9 };
const timeouts = (electionMs: number, heartbeatMs = 100): MemberChange => ({
  timeouts: { electionMs, heartbeatMs },
});
const slowSyncs = (slow: number): MemberChange => ({
  disk: { logSyncs: histogram(1000, slow), commits: histogram(9) },
});

function withCertificate(
  notBefore: string,
  notAfter: string,
  use: CertificateFacts["use"] = "server",
): ClusterFacts {
  const certificate = {
    use,
    place: "http://m2:2379",
    validity: { subject: "CN=m2", notBefore, notAfter },
  };
  return facts([{}, {}, {}], { certificates: [certificate] });
}

/** Each finding is its code and the IDs of its members. */
const VERDICTS: readonly (readonly [
  string,
  ClusterFacts,
  ClusterVerdict,
  ...findings: string[],
])[] = [
  ["three members agree", all({}), "healthy"],
  ["one member has no hash to compare", facts([{ hash: { unknown: "not asked for" } }]), "healthy"],
  ["one of three is down", third("down"), "warning", "member-down a3"],
  [
    "only this machine cannot reach two members",
    facts([{ connectedPeers: ["a2", "a3"] }, "down", "down"]),
    "warning",
    "member-unreachable a2",
    "member-unreachable a3",
  ],
  [
    "two of three are down",
    facts([LEADERLESS, "down", "down"]),
    "critical",
    "quorum-lost a1",
    "no-leader a1",
    "member-down a2",
    "member-down a3",
  ],
  [
    "a learner does not complete a quorum",
    facts([LEADERLESS, "down", { ...LEADERLESS, ...LEARNER }]),
    "critical",
    "quorum-lost a1",
    "no-leader a1 a3",
    "member-down a2",
  ],
  [
    "all run without a leader",
    all(LEADERLESS),
    "critical",
    "no-election a1 a2 a3",
    "no-leader a1 a2 a3",
  ],
  ["there is a leader, but reads fail", all({ read: LEADERLESS.read }), "critical", "reads-fail"],
  ["no read may be tried", all({ read: DENIED }), "incomplete"],
  ["nobody answers", facts([], { listProblem: "no member responds" }), "critical", "no-answer"],
  [
    "the member list is unknown",
    facts([{}, {}], { listProblem: "permission denied" }),
    "incomplete",
  ],
  ["the login has failed", facts([{}], { loginProblem: "no response in time" }), "incomplete"],
  [
    "a member has never started",
    third({ member: { clientUrls: [], state: DENIED } }),
    "warning",
    "member-not-started a3",
  ],
  [
    "an endpoint is down",
    facts([{}], { strayEndpoints: [{ endpoint: "x:1", answer: DENIED }] }),
    "warning",
    "endpoint-down",
  ],
  [
    "an endpoint is of another cluster",
    facts([{}], { strayEndpoints: [{ endpoint: "x:1", answer: { id: "f", clusterId: "c2" } }] }),
    "critical",
    "endpoint-foreign f",
  ],
  ["a member is cut off", third(LEADERLESS), "warning", "member-cut-off a3"],
  [
    "entries are stuck",
    facts([{ replication: { stuckSeconds: 3, steppedDownAt: 0 } }, {}, {}]),
    "critical",
    "entries-stuck a1",
  ],
  ["two members lead", third({ isLeader: true }), "critical", "several-leaders a1 a3"],
  ["a member is 1,000 entries behind", third({ appliedIndex: 4000, revision: 390 }), "healthy"],
  [
    "a member is 1,001 entries behind",
    third({ appliedIndex: 3999, revision: 390 }),
    "warning",
    "member-lags a3",
  ],
  ["one member serves no read", third({ read: LEADERLESS.read }), "warning", "member-lags a3"],
  ["a learner keeps up", third(LEARNER), "healthy", "learner-ready a3"],
  [
    "a learner lacks a fifth of a short log",
    third({ ...LEARNER, appliedIndex: 4000, revision: 390 }),
    "healthy",
  ],
  ["a learner lags", third({ ...LEARNER, appliedIndex: 1 }), "warning", "member-lags a3"],
  [
    "NOSPACE is raised",
    all({ ...NOSPACE, ...FULL }),
    "critical",
    "alarm-nospace a1",
    "near-quota a1 a2 a3",
  ],
  ["CORRUPT is raised", all(CORRUPT), "critical", "alarm-corrupt a3"],
  ["no member tells the alarms", all({ alarms: DENIED }), "incomplete"],
  ["db has 79 % of the quota", third({ dbBytes: 1.58e9, dbBytesInUse: 1.5e9 }), "healthy"],
  [
    "db has 80 % of the quota",
    third({ dbBytes: 1.6e9, dbBytesInUse: 1.5e9 }),
    "warning",
    "near-quota a3",
  ],
  ["there is no quota", all({ ...FULL, quota: { bytes: 0 } }), "healthy"],
  ["the quota is unknown", third({ quota: DENIED }), "incomplete"],
  [
    "half of a large db is free",
    third({ dbBytes: 400e6, dbBytesInUse: 200e6 }),
    "warning",
    "free-pages a3",
  ],
  ["most of a small db is free", third({ dbBytes: 90e6, dbBytesInUse: 1e6 }), "healthy"],
  ["one hash differs", third(hash(8)), "critical", "members-differ a3"],
  ["all hashes differ", facts([hash(1), hash(2), hash(3)]), "critical", "members-differ a1 a2 a3"],
  ["a hash is of another compaction", third(hash(8, 350)), "incomplete"],
  ["a hash is denied", third({ hash: DENIED }), "incomplete"],
  [
    "a member has another revision after the same entry",
    third({ revision: 395 }),
    "critical",
    "members-differ a3",
  ],
  [
    "a member that is applying has another revision",
    third({ revision: 401, isSteady: false }),
    "healthy",
  ],
  ["patch versions differ", third({ version: "3.5.21" }), "healthy", "versions-differ a1 a2 a3"],
  ["minor versions differ", third({ version: "3.6.4" }), "warning", "versions-differ a1 a2 a3"],
  ["a release is too old", all({ walnutVersion: "0.6.0" }), "warning", "release-too-old a1 a2 a3"],
  ["the previous release runs", all({ walnutVersion: PREVIOUS_RELEASE }), "healthy"],
  ["the version loses writes", all({ version: "3.5.2" }), "warning", "version-unsafe a1 a2 a3"],
  ["a certificate has 31 days left", withCertificate("2029-07-01", "2030-07-02"), "healthy"],
  [
    "a certificate has 29 days left",
    withCertificate("2029-07-01", "2030-06-30"),
    "warning",
    "certificate-expires a2",
  ],
  [
    "a certificate for two days has one left",
    withCertificate("2030-05-31", "2030-06-02"),
    "healthy",
  ],
  [
    "a peer certificate has expired",
    withCertificate("2029-05-01", "2030-05-01", "peer"),
    "critical",
    "certificate-expired a2",
  ],
  [
    "a certificate is not valid yet",
    withCertificate("2030-06-02", "2031-06-02"),
    "critical",
    "certificate-not-yet-valid a2",
  ],
  [
    "a peer port is hidden",
    facts([{}], { certificates: [{ use: "peer", place: "x", validity: DENIED }] }),
    "incomplete",
  ],
  ["1 % of the syncs are slow", third(slowSyncs(10)), "healthy"],
  ["more of the syncs are slow", third(slowSyncs(11)), "warning", "disk-slow a3"],
  [
    "writes have failed in two minutes, and the event loop has lagged in nine",
    third({
      load: { failedWrites: 50, recent: { failingMinutes: 2, laggingMinutes: 9 }, files: null },
    }),
    "healthy",
  ],
  [
    "writes to etcd have failed at some time",
    third({ load: { failedWrites: 50, recent: null, files: null } }),
    "healthy",
  ],
  [
    "the timeouts are equal, and etcd reveals none",
    facts([timeouts(1000), timeouts(1000), {}]),
    "healthy",
  ],
  [
    "election timeouts differ",
    facts([timeouts(1000), {}, timeouts(5000)]),
    "warning",
    "timeouts-differ a1 a3",
  ],
  [
    "heartbeat intervals differ",
    facts([timeouts(1000), timeouts(1000, 50)]),
    "warning",
    "timeouts-differ a1 a2",
  ],
  ["a disk hangs", third({ isStalled: true }), "critical", "disk-stalled a3"],
  ["a member has no metrics", third({ disk: DENIED }), "incomplete"],
  [
    "the check that lacks them is skipped",
    facts([{ disk: DENIED }], { skipped: ["disks"] }),
    "healthy",
  ],
];

for (const [title, given, verdict, ...findings] of VERDICTS) {
  test(`${title}: ${verdict}`, () => {
    const report = judgeCluster(given, PLAIN);
    const found = report.findings.map(({ code, members }) => [code, ...members].join(" "));
    assert.deepEqual([report.verdict, ...found], [verdict, ...findings]);
    assert.deepEqual(JSON.parse(JSON.stringify(report)), report);
    assert.doesNotMatch(JSON.stringify(report), /undefined|NaN|Infinity|\[object/);
  });
}

function findingOf(given: ClusterFacts, code: string, connection = PLAIN): Finding {
  const finding = judgeCluster(given, connection).findings.find((each) => each.code === code);
  assert.ok(finding !== undefined, code);
  return finding;
}

/** Without the program's name, and with `@m1` for an endpoint. */
function commandsOf(given: ClusterFacts, code: string, connection = PLAIN): string[] {
  return findingOf(given, code, connection)
    .steps.flatMap(({ commands }) => commands)
    .map((command) =>
      command
        .replace(/^walnut |--endpoints=| --command-timeout=10m/g, "")
        .replace(/http:\/\/(m\d):2379/g, "@$1"),
    );
}

test("no check of every member is healthy while one does not answer", () => {
  const { checks } = judgeCluster(third("down"), PLAIN);
  const lacking = checks.filter(({ notChecked }) => notChecked.includes("m3: no response"));
  const names = ["leader", "lag", "size", "reclaimable", "hashes", "versions", "disks", "load"];
  assert.deepEqual(
    lacking.map(({ check, result }) => [check, result]),
    names.map((name) => [name, "incomplete"]),
  );
});

test("the best survivor is intact, has committed the most, and is a voter", () => {
  const best = (...survivors: readonly object[]): readonly string[] =>
    findingOf(
      facts([...survivors.map((each) => ({ ...LEADERLESS, ...each })), "down", "down", "down"]),
      "quorum-lost",
    ).members;
  assert.deepEqual(best({}, { commitIndex: 5001, appliedIndex: 4000 }), ["a2"]);
  assert.deepEqual(best(LEARNER, {}), ["a2"]);
  assert.deepEqual(best({}, { ...LEARNER, commitIndex: 5001 }), ["a2"]);
  assert.deepEqual(best({ commitIndex: 5001, alarms: [{ type: "CORRUPT", member: "a1" }] }, {}), [
    "a2",
  ]);
});

test("a lost quorum: first the way without a loss, then a backup, a new cluster, and the others as learners", () => {
  const lost = facts(["down", LEADERLESS, "down"]);
  assert.deepEqual(commandsOf(lost, "quorum-lost"), [
    "doctor @m1",
    "snapshot save survivor-a2-5000.db @m2 --allow-stale",
    "member list @m2",
    "member add m1 @m2 --learner --peer-urls=https://m1:2380",
    "doctor @m2",
    "member add m3 @m2 --learner --peer-urls=https://m3:2380",
    "doctor @m2",
  ]);
  const losing = findingOf(lost, "quorum-lost").steps.filter(({ loses }) => loses !== null);
  assert.match(
    losing.map(({ title, loses }) => `${title}|${loses}`).join(),
    /^Restart m2 once with --force-new-cluster.*\|writes after entry 5000/,
  );
  assert.deepEqual(
    commandsOf(lost, "member-down"),
    [],
    "members cannot be changed without a quorum",
  );
});

test("a lost quorum names a --force-new-cluster that the survivor has ignored", () => {
  const summaryWith = (switchWarnings: string[]): string =>
    findingOf(facts([{ ...LEADERLESS, switchWarnings }, "down", "down"]), "quorum-lost").summary;
  assert.match(summaryWith(["force-flag-ignored"]), /It has ignored --force-new-cluster/);
  assert.doesNotMatch(summaryWith([]), /ignored/);
});

test("without a quorum nobody can log in: the backup is made without the user, or from the directory", () => {
  const root = { flags: { user: "root" }, variables: [] };
  const lost = (change: object): ClusterFacts =>
    facts([{ ...LEADERLESS, ...change }, "down"], { loginProblem: "timeout" });
  assert.deepEqual(commandsOf(lost({}), "quorum-lost", root).slice(1, 3), [
    "snapshot save survivor-a1-5000.db @m1 --allow-stale",
    "member list @m1 --user=root",
  ]);
  assert.doesNotMatch(commandsOf(lost({ hash: DENIED }), "quorum-lost", root).join(), /snapshot/);
});

test("every step for a lost quorum has commands, but for making sure that the others are gone", () => {
  const survivor = { ...LEADERLESS, hash: DENIED };
  for (const more of [{}, { listProblem: "permission denied" }]) {
    const { steps } = findingOf(facts([survivor, "down", "down"], more), "quorum-lost");
    const bare = steps.filter(
      ({ commands, template = [] }) => commands.length + template.length === 0,
    );
    assert.deepEqual(
      bare.map(({ title }) => title.slice(0, 11)),
      ["Or, only if"],
    );
  }
});

test("NOSPACE gives up the history only if the free pages are not enough", () => {
  const steps = (change: object): string[] =>
    commandsOf(all({ ...NOSPACE, ...change }), "alarm-nospace");
  const defrag = ["defrag @m2", "defrag @m3", "defrag @m1"];
  const disarm = "alarm disarm @m1,@m2,@m3";
  assert.deepEqual(steps(FULL), [
    "compaction 400 @m1,@m2,@m3 --physical",
    ...defrag,
    disarm,
    "sizes @m1",
  ]);
  assert.deepEqual(steps({ ...FULL, compactRevision: 400 }), [...defrag, disarm, "sizes @m1"]);
  assert.deepEqual(steps({ ...FULL, dbBytesInUse: 1e9 }), [...defrag, disarm]);
  assert.deepEqual(steps({}), [disarm, "sizes @m1"]);
});

test("no alarm is cleared while the members differ, or may differ", () => {
  const both = { alarms: [...NOSPACE.alarms, ...CORRUPT.alarms] };
  for (const change of [hash(8), { hash: DENIED }]) {
    assert.doesNotMatch(
      JSON.stringify(judgeCluster(facts([both, both, change]), PLAIN)),
      /alarm disarm/,
    );
  }
  assert.deepEqual(commandsOf(all(CORRUPT), "alarm-corrupt"), ["alarm disarm @m1,@m2,@m3"]);
});

test("a leader that differs is replaced through the others; without a majority nobody is", () => {
  assert.deepEqual(commandsOf(facts([hash(8), {}, {}]), "members-differ"), [
    "diff @m2 @m1",
    "snapshot save before-replacing-a1.db @m2",
    "move-leader a2 @m1",
    "member remove a1 @m2,@m3",
    "member add m1 @m2,@m3 --learner --peer-urls=https://m1:2380",
    "doctor @m2,@m3",
  ]);
  assert.deepEqual(commandsOf(facts([hash(8), {}, "down"]), "members-differ"), ["diff @m1 @m2"]);
});

test("a few slow syncs are no finding, and the report says why", () => {
  const seen = (slow: number): string => {
    const disk = { logSyncs: histogram(100, slow), commits: histogram(9) };
    return judgeCluster(third({ disk }), PLAIN).checks.find(({ check }) => check === "disks")!.seen;
  };
  assert.deepEqual(
    [0, 9, 10].map((slow) => seen(slow).endsWith("; too few were slow to judge")),
    [false, true, false],
  );
});

test("a leader with a slow disk hands over to a member whose disk is known to keep up", () => {
  assert.deepEqual(commandsOf(facts([slowSyncs(50), { disk: DENIED }, {}]), "disk-slow"), [
    "move-leader a3 @m1",
  ]);
  assert.deepEqual(commandsOf(all(slowSyncs(50)), "disk-slow"), []);
});

test("a command quotes foreign text, and unsets the variables that its flags would conflict with", () => {
  const connection = { flags: { cacert: "/my ca.pem" }, variables: ["endpoints", "cert"] };
  assert.equal(
    commandLine(connection, ["member", "add", "-$(x)"], ["http://[::1]:2379"]),
    "env -u ETCDCTL_ENDPOINTS walnut member add --endpoints='http://[::1]:2379' --cacert='/my ca.pem' -- '-$(x)'",
  );
});

test("Walnut beside an etcd that differs in nested puts is a warning, and critical during NOSPACE", () => {
  const severity = (
    own: string,
    other: string,
    more: Partial<typeof NOSPACE> = {},
  ): string | undefined => {
    const walnut = { version: own, walnutVersion: "99.0.0", ...more };
    const { findings } = judgeCluster(facts([walnut, walnut, { version: other }]), PLAIN);
    return findings.find(({ code }) => code === "nested-puts-differ")?.severity;
  };
  assert.deepEqual(
    [severity("3.5.30", "3.5.32"), severity("3.6.14", "3.6.16")],
    [undefined, undefined],
  );
  assert.equal(severity("3.5.30", "3.5.33"), "warning");
  assert.equal(severity("3.6.14", "3.6.13"), "warning");
  assert.equal(severity("3.5.30", "3.6.14"), "warning");
  assert.equal(severity("3.5.30", "3.5.33", NOSPACE), "critical");
});

test("no command is sent to a member whose disk hangs", () => {
  const sparse = { ...NOSPACE, ...FULL, dbBytesInUse: 1e9 };
  const given = facts([{ ...sparse, isStalled: true }, sparse, sparse]);
  assert.deepEqual(commandsOf(given, "disk-stalled"), []);
  assert.deepEqual(commandsOf(given, "alarm-nospace"), [
    "defrag @m2",
    "defrag @m3",
    "alarm disarm @m2,@m3",
  ]);
});

test("a learner that is a little behind is not said to have caught up", () => {
  const learner = third({ ...LEARNER, appliedIndex: 4_900, revision: 390 });
  const { findings } = judgeCluster(learner, { flags: {}, variables: [] });
  assert.match(findings[0]!.summary, /is 100 entries behind, which is close enough/);
});
