import assert from "node:assert/strict";
import test from "node:test";
import type { Rejection } from "../../../server/reports/backup-rejection.ts";
import type { SecurityPage } from "../../../server/reports/security-page.ts";
import type { BackupPage, AutopilotFacts, Unknown } from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { isAlternative } from "./finding.ts";
import { foldFindings } from "./fold.ts";
import { judgeCluster } from "./judge-cluster.ts";
import { type MemberChange, sampleFacts, samplePilot } from "./test-support/sample-facts.ts";

type Wait = AutopilotFacts["waits"][number];

const waitOf = (name: string, more: Partial<Wait> = {}): Partial<AutopilotFacts> => ({
  waits: [
    {
      at: "2030-06-01T00:00:00Z",
      part: "members",
      name,
      reason: "why",
      needsPerson: true,
      ...more,
    },
  ],
});
const twoPilots = (more?: Partial<AutopilotFacts>): Pick<ClusterFacts, "autopilot"> => ({
  autopilot: [1, 2].map((n) => samplePilot(n, more)),
});
const silent = (connection?: Unknown["connection"]): MemberChange => ({
  member: { state: { unknown: "seen", connection } },
});
const LEADERLESS = { hasLeader: false, isLeader: false, read: { failure: "no leader" } };

function withAlarm(member: string, dbBytes: number, wait: string): ClusterFacts {
  const state = { alarms: [{ type: "NOSPACE", member }], dbBytes, dbBytesInUse: dbBytes };
  return sampleFacts([state, state, "down"], twoPilots(waitOf(wait)));
}

const PAGE: BackupPage = {
  url: "s3://b/p",
  duty: "none",
  isConditional: true,
  isEncrypted: true,
  recipientsId: "a",
  restore: null,
  timeline: 1,
  lastIndex: 4000,
  lagSeconds: 0,
  uploadAgeSeconds: null,
  snapshotAgeSeconds: null,
  rehearsalAgeSeconds: null,
  rehearsalOutcome: null,
  rehearsalOverdueSeconds: 0,
  problems: [],
};
const failing = (code: string, reason: string, rejection?: Rejection): MemberChange => ({
  backup: {
    ...PAGE,
    duty: "leader",
    lagSeconds: 90,
    problems: [{ task: "log", code, reason, ...(rejection && { rejection }) }],
  },
});

function withOldDisk(countedRevision: number): ClusterFacts {
  return sampleFacts(
    [
      failing("BACKUP_OTHER_CLUSTER", "why", {
        cause: "old-disk",
        finding: "why",
        revision: countedRevision,
      }),
    ],
    { autopilot: [samplePilot(1)] },
  );
}

function withLeftOver(isNamed: boolean): ClusterFacts {
  const stray = {
    endpoint: "http://m3:2379",
    answer: { id: "f3", clusterId: "c0" },
    leftOverName: "m3",
  };
  const unstarted = {
    member: { name: "", clientUrls: [], state: { unknown: "it has no client URL" } },
  };
  const members = [
    failing("BACKUP_OTHER_CLUSTER", "why", { cause: "left-over", finding: "why" }),
    { backup: PAGE },
    unstarted,
  ];
  return sampleFacts(members, { ...twoPilots(), strayEndpoints: isNamed ? [stray] : [] });
}

function withStoreSeen(ageSeconds: number): ClusterFacts {
  const seen = { timeline: 1, timelineId: "t", index: 4000, ageSeconds };
  return sampleFacts([
    failing("BACKUP_UNREACHABLE", "no answer"),
    { backup: PAGE },
    { backup: { ...PAGE, seen } },
  ]);
}

/** A cluster from `walnut init`, in which m3 sends a certificate but no answer. */
function secure(
  connection: Unknown["connection"],
  notBefore: string,
  notAfter: string,
): ClusterFacts {
  const authority = {
    id: "1",
    isSigner: true,
    subject: "CN=ca",
    issuer: "CN=ca",
    canSign: true,
    notBefore,
    notAfter: "2070-01-01T00:00:00Z",
  };
  const port = { openUrls: [], authorities: [authority], inUse: [] };
  const security: SecurityPage = {
    isAuthEnabled: true,
    plainClientUrls: [],
    client: port,
    peer: port,
    folder: [],
  };
  const sound = {
    security,
    walnutVersion: "99.0.0",
    connectedPeers: connection === "tls" ? [] : ["a3"],
  };
  const sent = {
    use: "server",
    place: "http://m3:2379",
    validity: { subject: "CN=m", notBefore, notAfter },
  } as const;
  return sampleFacts([sound, sound, silent(connection)], { certificates: [sent] });
}

const START = "2030-01-01T00:00:00Z";
const ALL_EMPTY = sampleFacts([], {
  listProblem: "no member responds",
  ...twoPilots({
    isServing: false,
    ...waitOf("no-answer", { unreached: { names: "m3", rest: "" } }),
  }),
});
const empty = (number: number): AutopilotFacts =>
  samplePilot(number, { isServing: false, ...waitOf("no-quorum") });
const choices = ["set-aside", "continue"].map((kind) => ({
  kind,
  command: `walnut autopilot ${kind} d`,
  effect: null,
}));
const behind = [samplePilot(1, { isServing: false, ...waitOf("behind-backup", { choices }) })];

/**
 * The pattern is for the steps of the first finding: one line for each, with its commands and its
 * loss.
 */
const INCIDENTS: readonly (readonly [string, ClusterFacts, RegExp])[] = [
  [
    "a dead member has raised NOSPACE, and the keys are deleted",
    withAlarm("a3", 24_576, "foreign-alarm"),
    /^.*walnut alarm disarm/,
  ],
  [
    "a dead member has raised NOSPACE, and db is full",
    withAlarm("a3", 2e9, "foreign-alarm"),
    /^.*Delete keys.*\n.*alarm disarm/,
  ],
  [
    "a restored db is full, without an alarm",
    sampleFacts([{ dbBytes: 2e9, dbBytesInUse: 2e9 }], { autopilot: [samplePilot(1)] }),
    /^.*Delete keys.*$/,
  ],
  [
    "a listed machine is down, and no member",
    sampleFacts([{}, {}], {
      ...twoPilots(waitOf("no-answer", { unreached: { names: "m3", rest: "" } })),
      strayEndpoints: [{ endpoint: "m3:2379", answer: { unknown: "refused" } }],
    }),
    /^Start m3/,
  ],
  ["live data fills db", withAlarm("a1", 2e9, "full"), /^.*Delete keys.*$/],
  ["a forgotten member keeps the backup", withLeftOver(true), /^Stop m3, .*$/],
  [
    "a forgotten member is not among the endpoints",
    withLeftOver(false),
    /^If such a member still runs, stop it.*$/,
  ],
  [
    "all disks and one machine are lost",
    ALL_EMPTY,
    /^Start m3.*\nOr, .*take m3 off the list.*restore.* loses .*$/,
  ],
  [
    "a link is saturated",
    secure(undefined, START, "2031-05-01T00:00:00Z"),
    /^The cause is unknown\. Read the log of m3/,
  ],
  [
    "another program has the port",
    sampleFacts([{}, {}, silent("other-protocol")]),
    /^Free the port of http:..m3:2379/,
  ],
  [
    "that costs the quorum",
    sampleFacts([LEADERLESS, silent("other-protocol")]),
    /^Free the port of http:..m2:2379/,
  ],
  [
    "TLS fails at one voter, and another is down",
    sampleFacts([LEADERLESS, silent("tls"), silent("refused")]),
    /^m2 runs.*\nStart m3.*\nOr, /,
  ],
  [
    "a clock is before the authority's start",
    secure("tls", START, "2031-01-01T06:00:00Z"),
    /^Correct the clock of m3/,
  ],
  [
    "a clock is years behind",
    secure("tls", "2020-01-01T00:00:00Z", "2028-03-01T00:00:00Z"),
    /^Correct the clock of m3/,
  ],
  [
    "TLS fails for another reason",
    secure("tls", START, "2031-05-01T00:00:00Z"),
    /^m3 runs, but TLS fails\. Read its log/,
  ],
  [
    "only the leader cannot reach the store",
    withStoreSeen(20),
    /^Let m3 lead.* move-leader a3 --endpoints=http:..m1/,
  ],
  ["nobody has reached the store since", withStoreSeen(100), /^Check the directory's disk.*$/],
  [
    "one member is empty, and one is down",
    sampleFacts([LEADERLESS, silent(), "down"], { autopilot: [samplePilot(1), empty(2)] }),
    /^Start m3, /,
  ],
  [
    "a member is still starting",
    sampleFacts([LEADERLESS, silent()], { autopilot: [samplePilot(2, { isServing: false })] }),
    /^Wait for/,
  ],
  [
    "two members are empty",
    sampleFacts([LEADERLESS, silent(), silent()], {
      autopilot: [samplePilot(1), empty(2), empty(3)],
    }),
    /^Restart m2 and m3 on .*\nOr, .*\nTo continue .* loses /,
  ],
  [
    "an old member waits, and another is down",
    sampleFacts([LEADERLESS, "down"], { autopilot: behind }),
    /^Start m2.*\nOr, .* loses .*\nOr, .* loses /,
  ],
  [
    "CORRUPT is raised",
    sampleFacts([{ alarms: [{ type: "CORRUPT", member: "a3" }] }, {}, { revision: 3 }]),
    /^See which keys differ/,
  ],
];

for (const [title, facts, expected] of INCIDENTS) {
  test(`the first step fits, and loses nothing, if ${title}`, () => {
    const { findings } = judgeCluster(facts, { flags: {}, variables: [] });
    const { steps } = findings[0]!;
    const lines = steps.map((step) =>
      [step.title, ...step.commands, ...(step.loses ? ["loses", step.loses] : [])].join(" "),
    );
    assert.match(lines.join("\n"), expected);
    assert.deepEqual([steps[0]!.loses, isAlternative(steps[0]!)], [null, false]);
    assert.equal(foldFindings(facts, findings)[0], findings[0]);
  });
}

test("folding keeps the sizes during NOSPACE, and what autopilot knows about a lost quorum", () => {
  const shown = (facts: ClusterFacts): string[] =>
    foldFindings(facts, judgeCluster(facts, { flags: {}, variables: [] }).findings).map(
      ({ code }) => code,
    );
  assert.ok(shown(withAlarm("a1", 2e9, "full")).includes("near-quota"));
  assert.ok(
    shown(sampleFacts([LEADERLESS, silent()], { autopilot: [empty(2)] })).includes(
      "autopilot-no-quorum",
    ),
  );
});

test("an old disk without writes of its own takes the backup's data, after the checks that keep this from losing any", () => {
  const [take, other] = judgeCluster(withOldDisk(400), { flags: {}, variables: [] }).findings[0]!
    .steps;
  assert.match(take!.title, /^To take the backup's data, stop the clients, .*archive verify/);
  assert.match(take!.title, /from other addresses, they stay empty, .*restore by hand$/);
  assert.match(take!.loses!, /after revision 400/);
  assert.match(`${other!.title} loses ${other!.loses}`, /^Or, .*of its own.* loses the writes/);
});

test("a first step that may give up writes says so: another backup URL, and an empty start without autopilot", () => {
  const stepsOf = (facts: ClusterFacts) =>
    judgeCluster(facts, { flags: {}, variables: [] }).findings[0]!.steps;
  const [move, take] = stepsOf(withOldDisk(399)).map(
    ({ title, loses }) => `${title} loses ${loses}`,
  );
  assert.match(
    `${move}\n${take}`,
    /^Give .* loses the writes that only.*\nOr, to take .* loses the writes of this/,
  );
  const unstarted = {
    member: { name: "", clientUrls: [], state: { unknown: "it has no client URL" } },
  };
  assert.match(stepsOf(sampleFacts([{}, {}, unstarted]))[0]!.loses!, /its old files/);
});
