import assert from "node:assert/strict";
import test from "node:test";
import type { BackupPage } from "../../../../readers/cluster/facts.ts";
import { type ClusterReport, judgeCluster } from "../judge-cluster.ts";
import { type MemberChange, sampleFacts, samplePilot } from "../test-support/sample-facts.ts";

const PAGE: BackupPage = {
  url: "s3://b/p",
  duty: "none",
  isConditional: true,
  isEncrypted: true,
  recipientsId: "a",
  restore: null,
  timeline: 1,
  lastIndex: 5000,
  lagSeconds: 0.4,
  uploadAgeSeconds: 1.2,
  snapshotAgeSeconds: 60,
  rehearsalAgeSeconds: 7200,
  rehearsalOutcome: "restored",
  rehearsalOverdueSeconds: 0,
  problems: [],
};

type Change = Partial<BackupPage> | null;

function judge(...changes: readonly Change[]): ClusterReport {
  const members = changes.map((change, i) => ({
    backup: change && { ...PAGE, duty: i === 0 ? "leader" : "none", ...change },
  }));
  return judgeCluster(sampleFacts(members), { flags: {}, variables: [] });
}

const failing = (code: string, reason: string | null = "why"): Change => ({
  problems: [{ task: "log", code, reason }],
});

const rejected = (cause: string, reason = "why"): Change => ({
  problems: [
    {
      task: "log",
      code: "BACKUP_OTHER_CLUSTER",
      reason,
      rejection: { cause, finding: "why", revision: 400 },
    },
  ],
});

test("the check shows the ages of the upload and the rehearsal, and is left out without a backup", () => {
  const { verdict, checks } = judge({}, {}, {});
  assert.deepEqual(
    [verdict, checks.at(-1)?.seen],
    ["healthy", "last upload 1s ago, last rehearsal 2h0m0s ago (restored)"],
  );
  assert.ok(judge(null, null, null).checks.every(({ check }) => check !== "backup"));
  assert.equal(judge({ url: null }, {}, {}).verdict, "healthy");
  assert.equal(judge({ duty: "none" }, {}, {}).verdict, "incomplete");
});

test("each fault of a backup is one finding, with a way out", () => {
  const cases: [Change[], string, RegExp][] = [
    [[{ lagSeconds: 11 }, {}, {}], "warning backup-lags a1", /snapshot save/],
    [[{ lagSeconds: 301 }, {}, {}], "critical backup-lags a1", /snapshot save/],
    [
      [failing("BACKUP_DENIED"), failing("BACKUP_DENIED"), {}],
      "warning backup-denied a1,a2",
      /credentials/,
    ],
    [[failing("BACKUP_UNREACHABLE", null), {}, {}], "warning backup-unreachable a1", /in the log/],
    [
      [failing("BACKUP_FULL"), {}, {}],
      "warning backup-full a1",
      /Enlarge .* Do not delete files of the backup/,
    ],
    [[failing("DISK_FULL"), {}, {}], "warning backup-disk-full a1", /Free some space/],
    [
      [rejected("other-owner"), {}, {}],
      "critical backup-other-cluster a1",
      /hand-over s3:\/\/b\/p --cluster-id=c1/,
    ],
    [
      [{ rehearsalOutcome: "failed" }, {}, {}],
      "critical backup-rehearsal-failed a1",
      /archive verify s3:/,
    ],
    [
      [{ rehearsalOverdueSeconds: 4000 }, {}, {}],
      "warning backup-rehearsal-overdue a1",
      /archive verify s3:/,
    ],
    [[{}, { isConditional: false }, {}], "warning backup-unconditional a2", /If-None-Match/],
    [
      [{}, { isEncrypted: false, recipientsId: null }, {}],
      "warning backup-not-encrypted a2",
      /--backup-identity-file/,
    ],
    [
      [{}, {}, { recipientsId: "b" }],
      "warning backup-recipients-differ a1,a2,a3",
      /the same --backup-recipient/,
    ],
    [
      [{ restore: { at: 9000, stateAt: 1000, index: 7 } }, {}, {}],
      "note backup-restored a1,a2,a3",
      /keep them/,
    ],
    [
      [null, {}, {}],
      "critical backup-not-on-leader a1",
      /move-leader a2 --endpoints=http:\/\/m1:2379/,
    ],
    [[{}, {}, null], "warning backup-not-on-member a3", /Restart m3/],
    [[{}, {}, { url: "s3://b/q" }], "warning backup-urls-differ a1,a2,a3", /the same --backup-url/],
  ];
  for (const [changes, expected, wayOut] of cases) {
    const { findings } = judge(...changes);
    assert.deepEqual(
      findings.map(({ severity, code, members }) => `${severity} ${code} ${members.join()}`),
      [expected],
    );
    assert.match(JSON.stringify(findings[0]!.steps), wayOut);
  }
});

test("a member of etcd is not offered the flags of the backup", () => {
  const etcd = { host: null, backup: null };
  const walnut = { walnutVersion: "9.0.0", backup: PAGE };
  for (const members of [
    [walnut, walnut, etcd],
    [etcd, walnut, walnut],
  ]) {
    const { findings } = judgeCluster(sampleFacts(members), { flags: {}, variables: [] });
    const { steps } = findings.find(({ code }) => code.startsWith("backup-not-on-"))!;
    assert.match(steps.at(-1)!.title, /^etcd has no continuous backup/);
    assert.doesNotMatch(JSON.stringify(steps), /Restart/);
  }
});

test("the restore of an old state is a warning with its date and its age", () => {
  const restore = { at: Date.UTC(2026, 3, 1), stateAt: Date.UTC(2026, 0, 1), index: 7 };
  const [finding] = judge({ restore }, {}, {}).findings;
  assert.equal(finding?.severity, "warning");
  assert.match(
    finding.summary,
    /at 2026-04-01T00:00:00Z, to the state of 2026-01-01T00:00:00Z \(then 2160h0m0s old/,
  );
});

test("a choice between two histories comes first, and no hand-over is advised while it is open", () => {
  const reason =
    "it has another history, so this cluster (c1) is not backed up. Run `walnut archive hand-over`";
  const backup = {
    ...PAGE,
    duty: "leader",
    lagSeconds: 400,
    ...failing("BACKUP_OTHER_CLUSTER", reason),
  };
  const wait = { at: "2030-06-01T00:00:00Z", part: "members", needsPerson: true };
  for (const name of ["forked", "replaced"]) {
    const autopilot = [
      samplePilot(1, { waits: [{ ...wait, name: "backup-rejected", reason }] }),
      samplePilot(2, { waits: [{ ...wait, name, reason: "choose" }] }),
    ];
    const facts = sampleFacts([{ backup }, { backup: PAGE }], { autopilot });
    const { verdict, findings } = judgeCluster(facts, { flags: {}, variables: [] });
    assert.deepEqual(
      [verdict, ...findings.map(({ code }) => code)],
      ["critical", `autopilot-${name}`, "backup-other-cluster", "backup-lags"],
    );
    assert.doesNotMatch(JSON.stringify(findings), /hand-over/);
  }
});

/** Words that once selected a way out, and the advice of a member's log. */
const PROSE =
  "it was held by a leaderless member of the former cluster when this one last asked, was written from other peer addresses " +
  "(it has none of its own up to revision 400), so this cluster (c1) is not backed up. Run `walnut archive hand-over`";

test("the cause of a rejection selects the first step, whatever its sentences say", () => {
  for (const [cause, first] of [
    ["other-owner", /^Give this cluster a --backup-url of its own/],
    ["old-disk", /^To take the backup's data/],
    ["other-addresses", /^If this cluster is a copy/],
    ["left-over", /stop it/],
    ["copy", /^If this cluster is a copy/],
  ] as const) {
    for (const reason of ["why", PROSE]) {
      assert.match(judge(rejected(cause, reason), {}, {}).findings[0]!.steps[0]!.title, first);
    }
  }
});

test("a rejection without a cause or with an unknown one gets no advice that loses anything", () => {
  for (const change of [
    failing("BACKUP_OTHER_CLUSTER", PROSE),
    rejected("of-a-later-release", PROSE),
  ]) {
    const waits = [
      {
        at: "2030-06-01T00:00:00Z",
        part: "members",
        name: "backup-rejected",
        reason: PROSE,
        needsPerson: true,
      },
    ];
    const facts = sampleFacts([{ backup: { ...PAGE, duty: "leader", ...change } }], {
      autopilot: [samplePilot(1, { waits })],
    });
    const { findings } = judgeCluster(facts, { flags: {}, variables: [] });
    assert.deepEqual(
      [findings[0]!.severity, findings[0]!.code],
      ["critical", "backup-other-cluster"],
    );
    assert.match(findings[0]!.steps[0]!.title, /in the log/);
    assert.ok(findings.every(({ steps }) => steps.every(({ loses }) => loses === null)));
    assert.doesNotMatch(JSON.stringify(findings), /hand-over|move their data/);
  }
});

test("a copy that serves without a backup is a warning", () => {
  const facts = sampleFacts([{ backup: null }], { clusterId: "636f707900000001" });
  const { verdict, findings } = judgeCluster(facts, { flags: {}, variables: [] });
  assert.deepEqual([verdict, findings[0]?.code], ["warning", "backup-not-on-copy"]);
});

test("a cluster without a backup is not called a copy while a member's pages cannot be read", () => {
  const unread = { backup: { unknown: "not ready" }, pagesProblem: "not ready" };
  const facts = sampleFacts([{ backup: null }, { backup: null }, unread]);
  const { findings, checks } = judgeCluster(facts, { flags: {}, variables: [] });
  assert.ok(checks.some(({ check }) => check === "backup"));
  assert.deepEqual(
    findings.filter(({ code }) => code.startsWith("backup-")),
    [],
  );
});

test("a member that is cut off speaks neither for the backup nor for the cluster, and gets no command", () => {
  const stale = {
    hasLeader: false,
    isLeader: false,
    read: { failure: "no leader" },
    appliedIndex: 4900,
    revision: 300,
  };
  const standIn = { ...PAGE, duty: "stand-in", lagSeconds: 400, ...failing("BACKUP_UNREACHABLE") };
  const cutOff = { ...stale, backup: standIn, alarms: [{ type: "NOSPACE", member: "a1" }] };
  const waits = [
    {
      at: "2030-06-01T00:00:00Z",
      part: "members",
      name: "no-quorum",
      reason: "why",
      needsPerson: true,
    },
  ];
  const found = (...members: MemberChange[]): string[] =>
    judgeCluster(sampleFacts(members, { autopilot: [samplePilot(2, { waits })] }), {
      flags: {},
      variables: [],
    }).findings.flatMap(({ code, steps }) => [
      code,
      ...steps.flatMap(({ commands }) => commands.filter((each) => !each.includes("doctor"))),
    ]);
  assert.deepEqual(found({ backup: { ...PAGE, duty: "leader" } }, cutOff, { backup: PAGE }), [
    "member-cut-off",
  ]);
  assert.match(found({ backup: null }, cutOff, { backup: PAGE }).join(), /move-leader a3/);
  const withoutLeader = found(
    { ...stale, appliedIndex: 5000, backup: standIn },
    cutOff,
    "down",
  ).join();
  assert.match(withoutLeader, /backup\.db --endpoints=http:..m1/);
  assert.doesNotMatch(withoutLeader, /backup\.db --endpoints=http:..m2/);
});

test("members that find different backups at one URL are reported, and one that has only looked earlier is not", () => {
  const seen = { timeline: 1, timelineId: "a", index: 50, ageSeconds: 30 };
  const none = { timeline: 0, timelineId: "", index: 0 };
  for (const [change, differs] of [
    [{ ...none, ageSeconds: 5 }, true],
    [{ index: 40, ageSeconds: 5 }, true],
    [{ timelineId: "b", ageSeconds: 40 }, true],
    [{ ...none, ageSeconds: 31 }, false],
    [{ index: 40, ageSeconds: 40 }, false],
    [{ index: 60, ageSeconds: 5 }, false],
  ] as const) {
    const codes = judge({ seen }, { seen: { ...seen, ...change } }, {}).findings.map(
      ({ code }) => code,
    );
    assert.deepEqual(codes, differs ? ["backup-stores-differ"] : [], JSON.stringify(change));
  }
});

test("the backup is ok only if the leader has just found it in the store", () => {
  assert.equal(judge({ stored: "yes" }, {}, {}).verdict, "healthy");
  assert.equal(judge({ stored: "unknown" }, {}, {}).verdict, "incomplete");
  const { verdict, findings } = judge({ stored: "no" }, {}, {});
  assert.deepEqual(
    [verdict, findings.map(({ code }) => code)],
    ["critical", ["backup-not-in-store"]],
  );
});

test("a page that has timed out is not taken for a member without a backup", () => {
  const report = judgeCluster(sampleFacts([{ backup: { unknown: "no answer in 2s" } }]), {
    flags: {},
    variables: [],
  });
  assert.deepEqual([report.verdict, report.checks.at(-1)?.check], ["incomplete", "backup"]);
});
