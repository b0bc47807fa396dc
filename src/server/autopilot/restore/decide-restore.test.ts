import assert from "node:assert/strict";
import { test } from "node:test";
import { decideRestore, type BackupView, type RestoreFacts } from "./decide-restore.js";

const urlsOf = (name: string): string[] => [`https://${name}:2380`];
const places = ["m1", "m2", "m3"].map((name) => ({ name, peerUrls: urlsOf(name) }));
const failed = (code: string): BackupView => ({ kind: "failed", code, detail: "no" });

function backup(voters: string, stillSeconds: number, moves = 0): BackupView {
  const end = { timelineId: "t", sequence: 1 };
  return { kind: "backup", end, index: 9, voters: voters.split(" ").map(urlsOf), stillMs: 1000 * stillSeconds, moves };
}

/** `!` marks a wait that needs a person. */
const CASES: [title: string, view: BackupView, outcome: string, more?: Partial<RestoreFacts>][] = [
  ["nothing is at the URL", { kind: "empty" }, "no-backup"],
  ["the store does not answer", failed("BACKUP_UNREACHABLE"), "backup-unreachable"],
  ["it rejects the credentials", failed("BACKUP_DENIED"), "backup-unusable!"],
  ["the backup is damaged", failed("BACKUP_DAMAGED"), "backup-unusable!"],
  ["the backup has stood still", backup("m1 m2 m3", 5), "restores"],
  ["not for long enough", backup("m1 m2 m3", 4.9), "restore"],
  ["not for five longer election timeouts", backup("m1 m2 m3", 5), "restore", { electionMs: 2000 }],
  ["another member is the first", backup("m1 m2 m3", 5), "restore", { name: "m2" }],
  ["it has moved once", backup("m1 m2 m3", 29, 1), "restore"],
  ["it has moved once, long ago", backup("m1 m2 m3", 30, 1), "restores"],
  ["it keeps moving", backup("m1 m2 m3", 599, 2), "other-cluster!"],
  ["it has stopped moving at last", backup("m1 m2 m3", 600, 50), "restores"],
  ["a majority of its voters is listed", backup("m2 m3 x", 5), "restores"],
  ["its only voter is listed", backup("m3", 5), "restores"],
  ["half of its voters are listed", backup("m1 m2 x y", 600), "other-cluster!"],
  ["none is, for any member", backup("x y z", 600), "other-cluster!", { name: "m2" }],
];

for (const [title, view, outcome, more] of CASES) {
  test(`${title}: ${outcome}`, () => {
    const decided = decideRestore({ url: "s3://bucket/prefix", name: "m1", places, view, electionMs: 1000, ...more });
    const action = decided.kind === "restore" ? "restores" : decided.kind;
    assert.equal(decided.kind === "wait" ? decided.cause + (decided.needsPerson ? "!" : "") : action, outcome);
  });
}
