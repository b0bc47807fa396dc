/** From a member's decision to the text that a person reads. */
import assert from "node:assert/strict";
import test from "node:test";
import type { BackupFacts } from "../../autopilot/history/backup-check.ts";
import type { Wait } from "../../autopilot/journal.ts";
import { conflictWait } from "../../autopilot/members/conflicts.ts";
import { decideReturn } from "../../autopilot/members/decide-return.ts";
import { timingOf } from "../../autopilot/settings.ts";
import {
  addressOf,
  historyOf,
  listOf,
  memberOf,
  running,
} from "../../autopilot/test-support/responses.ts";
import { parseJournal } from "../../readers/cluster/probe/journal.ts";
import type { AutopilotFacts } from "../../readers/cluster/facts.ts";
import { maybeDecision } from "../doctor/cluster/fold.ts";
import { judgeCluster } from "../doctor/cluster/judge-cluster.ts";
import { sampleFacts, samplePilot } from "../doctor/cluster/test-support/sample-facts.ts";
import { decisionText } from "../doctor/command/autopilot-report.ts";
import { reportText } from "../doctor/command/cluster-report.ts";
import { confirmationText } from "./autopilot.ts";

const CLUSTER_ID = "cdf818194e3a8c32";
const THREE = [1, 2, 3];
const urlsOf = (numbers: number[]): string[][] => numbers.map((n) => [...addressOf(n).peerUrls]);
const END = {
  clusterId: CLUSTER_ID,
  index: 20_000,
  revision: 19_000,
  at: 1.8e12,
  voters: urlsOf(THREE),
};

function waitOf(
  relation: BackupFacts["relation"],
  end: object = {},
  listed = THREE,
  writes = 120,
): Wait {
  const counts = {
    own: 0,
    backup: writes,
    backupSpan: [1.7e12, 1.8e12],
    holder: undefined,
  } as const;
  return decideReturn({
    self: { ...addressOf(listed[0]!), process: 101n },
    dataDir: "/var/lib/walnut",
    own: historyOf(1, 10_000, { clusterId: CLUSTER_ID }),
    list: listOf(...listed),
    members: THREE.map((n) => memberOf(n)),
    formerName: undefined,
    force: undefined,
    backup: { url: "s3://backups/prod", relation, end: { ...END, ...end }, replaced: [], counts },
    caughtUpTo: undefined,
    waitedMs: 60_000,
    timing: timingOf({ electionMs: 1_000 }),
    isOnlyVoter: true,
    hasRemovedAny: true,
    responses: [],
  }) as Wait;
}

/** The members m1, m2 and so on have one of the waits each. */
function reportOn(all: readonly Wait[], actions: AutopilotFacts["actions"] = []) {
  const autopilot = all.map((wait, i) => {
    const page = {
      parts: [],
      actions: [],
      waits: [{ ...wait, name: wait.cause, at: "2030-06-01T00:00:00Z" }],
    };
    return samplePilot(i + 1, {
      isServing: false,
      waits: parseJournal(JSON.stringify(page))!.waits,
      actions,
    });
  });
  const facts = sampleFacts(["down", "down", "down"], { autopilot });
  return { facts, report: judgeCluster(facts, { flags: {}, variables: [] }) };
}

const WAITS: [title: string, wait: Wait][] = [
  ["an old disk", waitOf("behind")],
  ["an old disk at new addresses", waitOf("behind", {}, [4, 5, 6])],
  ["another history", waitOf("forked")],
  ["a writer at other addresses", waitOf("forked", { voters: urlsOf([7, 8, 9]) })],
  [
    "a restore at other addresses",
    waitOf("replaced", { clusterId: "8e9e05c52164694d", voters: urlsOf([7, 8, 9]) }),
  ],
  ["a hand-over to a member's ID", waitOf("replaced", { successor: "1" }, THREE, 0)],
];

for (const [title, wait] of WAITS) {
  test(`the report on ${title} begins with the cause, ends with a command, and fits 40 lines of 100 columns`, () => {
    const { facts, report } = reportOn([wait]);
    const lines = decisionText(maybeDecision(report.findings)!, facts, report, 100);
    const text = lines.join("\n");
    assert.ok(lines.length <= 40 && lines.every((line) => line.length <= 100), text);
    assert.match(text, /^Not healthy\. Autopilot on m1 waits for a person: the backup at /);
    assert.match(text, /^As a result, no member serves, and \d+ checks could not be made\./m);
    assert.match(text, /^ +last entry +10000 +20000$/m);
    for (const { when, loses, command } of wait.choices!) {
      assert.ok(text.includes(`${when}:\n  Loses ${loses}.\n  ${command}`), text);
    }
    assert.equal(lines.at(-1), `  ${wait.choices!.at(-1)!.command}`);
  });
}

for (const [title, other] of [
  ["obeys a decision", { count: 20 }],
  ["obeys no decision", undefined],
] as const) {
  test(`the report on another history whose member ${title} names the limit of its counts, and fits 40 lines`, () => {
    const history = (n: number, historyName: string) =>
      historyOf(n, 10_000, { historyName, forks: [{ index: 8, term: 2, removed: [] }] });
    const own = {
      dataDir: "/var/lib/walnut",
      own: history(1, "a"),
      members: THREE.map((n) => memberOf(n)),
    };
    const peer = running(2, {}, { history: history(2, "b") });
    const { facts, report } = reportOn([
      conflictWait(own, peer, { ownWrites: 4, other, reportingMs: 1 }),
    ]);
    const lines = decisionText(maybeDecision(report.findings)!, facts, report, 100);
    const text = lines.join("\n");
    assert.ok(lines.length <= 40 && lines.every((line) => line.length <= 100), text);
    assert.match(text, /counts can lack writes[^]*Loses 4 client writes/);
  });
}

test("the full report on a wait still has the other findings, each effect, and what was not checked", () => {
  const { facts, report } = reportOn([WAITS[0]![1]]);
  const text = reportText(facts, report, { width: Infinity }).join("\n");
  assert.match(
    text,
    /Did this cluster make them[^]*never deleted[^]*Critical: No member serves[^]*Not checked:/,
  );
});

test("a confirmation has the facts, the question and both choices, and ends with what the command does", () => {
  const { brief, choices } = WAITS[0]![1];
  const text = confirmationText(
    { brief: brief!, choices: choices!, effect: "This command acts" },
    100,
  ).join("\n");
  assert.match(
    text,
    /last entry[^]*120 client writes[^]*autopilot set-aside[^]*autopilot continue[^]*\nThis command acts\.\n$/,
  );
});

test("one member's choices stand for another's only if they have the same order and the same losses", () => {
  const wait = WAITS[0]![1];
  const [first, second] = wait.choices!.map((choice) => ({
    ...choice,
    command: `${choice.command}2`,
  }));
  const alikeWith = (choices: Wait["choices"]): number | undefined =>
    maybeDecision(reportOn([wait, { ...wait, reason: "another", choices }]).report.findings)?.alike
      .length;
  assert.equal(alikeWith([first!, second!]), 1);
  assert.equal(alikeWith([second!, first!]), undefined);
  assert.equal(
    alikeWith([{ ...first!, loses: "10 client writes that only this member has" }, second!]),
    undefined,
  );
});

test("the report on a wait tells why the latest command of the last hour was dropped", () => {
  const now = Date.parse(reportOn([]).facts.time);
  const textAfter = (...rows: [name: string, minutesAgo: number][]): string => {
    const actions = rows.map(([name, minutes]) => {
      return {
        name,
        part: "members",
        at: new Date(now - minutes * 60_000).toISOString(),
        reason: `why ${minutes}`,
      };
    });
    const { facts, report } = reportOn([WAITS[4]![1]], actions);
    return decisionText(maybeDecision(report.findings)!, facts, report, 100).join("\n");
  };
  const text = textAfter(["drop-order", 3], ["drop-order", 2], ["order", 1]);
  assert.match(text, /^At [\d:]+ UTC, m1 dropped an operator's command: why 2\.$/m);
  assert.doesNotMatch(text, /why [13]/);
  assert.doesNotMatch(textAfter(["drop-order", 61]), /dropped/);
});

test("a replaced member does not assume which side is the restored one", () => {
  const { choices } = WAITS[4]![1];
  assert.match(
    choices!.find(({ kind }) => kind === "set-aside")!.when!,
    /^If the backup's cluster is the one to keep/,
  );
  for (const { when, loses } of choices!) assert.doesNotMatch(`${when} ${loses}`, /the restore/);
});

test("where it is enough to stop the member, no command is demanded", () => {
  const { facts, report } = reportOn([WAITS[4]![1]]);
  const text = decisionText(maybeDecision(report.findings)!, facts, report, Infinity).join("\n");
  assert.match(
    text,
    /it is enough to stop this member[^]*\nTo choose, run one command on m1's machine\./,
  );
});
