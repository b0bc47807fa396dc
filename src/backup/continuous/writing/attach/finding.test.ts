import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupRejection } from "../../../service/errors.ts";
import type { TimelineRecord } from "../../format/records.ts";
import type { Head } from "../../reading/timeline.ts";
import { AT_START, step } from "../../../service/ownership.ts";
import { explainRejection, type Evidence } from "./explain-rejection.ts";
import { causeOf, viewOf, type AttachFacts } from "./finding.ts";

const start = { index: 5, at: 0, voters: [], logBytes: 0 };
const END = { timelineId: "t", sequence: 7 };

function timeline(
  clusterId: string,
  head: Partial<Head> | "damaged" = {},
): Pick<AttachFacts, "newest"> {
  const record: TimelineRecord = {
    format: 1,
    number: 1,
    id: "t",
    clusterId,
    cause: "first",
    start,
  };
  const open = {
    sequence: 7,
    position: { ...start, mark: { index: 4, request: "1" } },
    successor: undefined,
  };
  return {
    newest: {
      timeline: { record },
      end: END,
      head: head === "damaged" ? undefined : { ...open, ...head },
    },
  };
}

const [own, other] = [timeline("a"), timeline("b")];
const sealedForGap = timeline("a", { successor: "a", cause: "gap" });
const standIn = {
  status: { clusterId: "a", role: "stand-in", appliedIndex: 5, voters: [] },
} as const;
const heir = { restoreNote: { ...END, clusterId: "a" } };
const ordered = {
  ...other,
  status: { ...standIn.status, role: "leader", takesOver: ["t 1"] },
} as const;

const CASES: [title: string, facts: Partial<AttachFacts>, outcome: string | RegExp][] = [
  ["no backup", {}, "begin first"],
  ["no backup, for a follower", standIn, "wait"],
  ["its log continues the head", { ...own, comparison: "proven" }, "continue"],
  ["a follower's log continues the head", { ...own, ...standIn, comparison: "proven" }, "continue"],
  ["its log has lost the next entry", { ...own, comparison: "missing" }, "begin gap"],
  ["an earlier release has written the head", { ...own, comparison: "unproven" }, "begin gap"],
  ["the logs part after the last request", { ...own, comparison: "parted" }, "ask hand-over"],
  ["a follower's log has lost it", { ...own, ...standIn, comparison: "missing" }, "wait"],
  ["it is behind", { ...own, comparison: "behind" }, "wait"],
  ["it stays behind", { ...own, comparison: "behind", isLongBehind: true }, /it has later entries/],
  [
    "a follower stays behind",
    { ...own, ...standIn, comparison: "behind", isLongBehind: true },
    "wait",
  ],
  ["the logs differ", { ...own, comparison: "differs" }, /their logs differ at entry 4/],
  [
    "its log has lost the entry, after a dispute",
    { ...own, comparison: "disputed" },
    /may belong to a cluster/,
  ],
  ["it is behind a damaged head", { ...timeline("a", "damaged"), comparison: "behind" }, "wait"],
  [
    "it differs before a damaged head",
    { ...timeline("a", "damaged"), comparison: "differs" },
    /their logs differ/,
  ],
  ["its head is damaged", timeline("a", "damaged"), "begin damage"],
  ["another cluster's backup", other, /belongs to cluster b, so .* --cluster-id a/],
  ["it has an order", ordered, "ask hand-over"],
  [
    "the owner has answered since",
    { ...ordered, rejectionNote: heir.restoreNote },
    /belongs to cluster b/,
  ],
  ["another cluster's head is damaged", timeline("b", "damaged"), /belongs to cluster b/],
  ["it was restored from this end", { ...other, ...heir }, "ask restore"],
  [
    "from an earlier end",
    { ...other, restoreNote: { ...heir.restoreNote, sequence: 6 } },
    /has written to it since/,
  ],
  [
    "from another timeline",
    { ...other, restoreNote: { ...heir.restoreNote, timelineId: "u" } },
    /cluster b, so/,
  ],
  [
    "the note is another cluster's",
    { ...other, restoreNote: { ...END, clusterId: "c" } },
    /cluster b, so/,
  ],
  ["handed over to it", timeline("b", { successor: "a", cause: "hand-over" }), "begin hand-over"],
  [
    "its restore ended after the seal",
    timeline("b", { successor: "a", cause: "restore" }),
    "begin restore",
  ],
  [
    "handed over to another",
    { ...timeline("a", { successor: "b" }), comparison: "proven" },
    /over to cluster b/,
  ],
  [
    "handed over to another history of its ID",
    { ...timeline("a", { successor: "a", cause: "hand-over" }), comparison: "differs" },
    "begin hand-over",
  ],
  [
    "handed over from it to another history of its ID",
    {
      ...timeline("a", { successor: "a", cause: "hand-over", isForTwin: true }),
      comparison: "proven",
    },
    /was handed over to a cluster with the same ID/,
  ],
  ["it has sealed for a gap", { ...sealedForGap, comparison: "missing" }, "begin gap"],
  [
    "an earlier leader has sealed for a gap",
    { ...sealedForGap, comparison: "proven" },
    "begin gap",
  ],
  [
    "a cluster with its ID has sealed for a gap",
    { ...sealedForGap, comparison: "differs" },
    /their logs differ/,
  ],
  ["it is behind a seal for a gap", { ...sealedForGap, comparison: "behind" }, "wait"],
];

for (const [title, facts, outcome] of CASES) {
  test(`${title}: ${typeof outcome === "string" ? outcome : "reject"}`, () => {
    const status = { ...standIn.status, role: "leader" } as const;
    const all = {
      status,
      newest: undefined,
      comparison: undefined,
      isLongBehind: false,
      startIndex: 0,
      ...facts,
    };
    const effect =
      step({ ...AT_START, held: viewOf(all).tenure }, { kind: "look", ...viewOf(all) }).effects.at(
        -1,
      ) ?? "wait";
    if (typeof outcome === "string") {
      assert.equal(/begin|ask/.test(effect) ? `${effect} ${causeOf(all)}` : effect, outcome);
    } else {
      assert.match(
        effect === "reject" ? explainRejection("s3://bucket/prefix", all).detail : effect,
        outcome,
      );
    }
  });
}

test("a rejection advises a new URL unless the member knows a better way", () => {
  const status = { ...standIn.status, role: "leader", revision: 9 } as const;
  const base = {
    status,
    ...own,
    comparison: "differs",
    isLongBehind: false,
    startIndex: 0,
  } as const;
  const explain = (evidence: Evidence, facts: Partial<AttachFacts> = {}): BackupRejection =>
    explainRejection("s3://b/p", { ...base, ...facts }, evidence);
  const counts = { own: 0, backup: 20, holder: "copied-here" } as const;
  const oldDisk = explain({ counts });
  assert.deepEqual([oldDisk.rejection.cause, oldDisk.rejection.revision], ["old-disk", 9]);
  assert.match(
    oldDisk.rejection.finding!,
    /has 20 client writes .* up to revision 9\), .* not backed up$/,
  );
  assert.doesNotMatch(oldDisk.detail, /URL of its own/);
  const said = ({ rejection, detail }: BackupRejection): string => `${rejection.cause}: ${detail}`;
  for (const change of [{ own: 1 }, { own: undefined }, { holder: undefined }]) {
    assert.match(
      said(explain({ counts: { ...counts, ...change } })),
      /^other-owner: .*Give it a URL of its own/,
    );
  }
  assert.match(
    said(explain({ answeredBy: "member" }, { ...other, ...heir })),
    /^left-over: .*not backed up\. Stop that member/,
  );
  assert.match(
    said(explain({ answeredBy: "leader" }, { ...other, ...heir })),
    /^other-owner: .*Give it a URL of its own/,
  );
});
