/** One bug or more against each check of the backup. See `../canaries.ts`. */
import type { Canary } from "../canary.ts";
import { backupPlanOf, type BackupPlan, type Round } from "./plan.ts";

type Change = readonly [file: string, find: string, replace: string];
type Suits = (plan: BackupPlan) => boolean;

const WRITING = "backup/continuous/writing";
const RESTORE = "autopilot/restore";

function canary(name: string, what: string, suits: Suits, ...changes: readonly Change[]): Canary {
  return {
    name: `backup-${name}`,
    what,
    backup: (seed) => suits(backupPlanOf(seed)),
    changes: changes.map(([file, find, replace]) => ({ file: `src/${file}.ts`, find, replace })),
  };
}

const any: Suits = () => true;
const beginsWith =
  (round: Round, membersMin = 1): Suits =>
  ({ rounds, cluster }) =>
    rounds[0] === round && cluster.members >= membersMin;
const restores = beginsWith("calm-loss");

export const BACKUP_CANARIES: readonly Canary[] = [
  // ---- no gap ----
  canary("removes-before-merge", "frames are removed before their merged object is durable", any, [
    `${WRITING}/maintenance/upkeep`,
    "await store.write(key,",
    "await store.remove(run.map((frame) => frame.key)); await store.write(key,",
  ]),
  canary(
    "retention-removes-base",
    "retention removes the snapshot from which the oldest moment is restored",
    ({ timing }) => timing.keepMs === 10_000,
    [
      `${WRITING}/maintenance/decide-upkeep`,
      "Math.min(lastExpired, complete.length - SNAPSHOTS_MIN)",
      "lastExpired + 1",
    ],
  ),
  canary(
    "uncommitted-entries",
    "entries are uploaded before they are committed",
    ({ rounds, cluster }) =>
      rounds[0] === "chaos" && cluster.members > 1 && cluster.faults.includes("isolate"),
    [
      `${WRITING}/log/committed-log`,
      "const countMax = this.#finalIndex(applied)",
      "const countMax = this.#lastIndex",
    ],
  ),
  canary(
    "needless-gap",
    "a leader that attaches takes its log for incomplete",
    beginsWith("chaos", 3),
    [
      `${WRITING}/attach/finding`,
      'comparison === "proven" && isOpen',
      'comparison === "proven" && isOpen && status.role !== "leader"',
    ],
  ),
  // ---- law 9 ----
  canary(
    "unconditional-write",
    "a frame replaces that of another writer",
    beginsWith("calm-loss", 3),
    [
      `${WRITING}/log/frame-appender`,
      "store.create(logKey(this.timeline.number, sequence), bytes)",
      "store.write(logKey(this.timeline.number, sequence), [bytes], 0).then(() => true)",
    ],
  ),
  canary("no-seal", "a timeline begins while the last one is open", restores, [
    `${WRITING}/attach/begin-timeline`,
    "const isSealed = await seal(",
    "const isSealed = true || await seal(",
  ]),
  canary(
    "twin-writes",
    "a cluster with the same ID takes the backup",
    ({ rival }) => rival === "twin",
    [
      "backup/continuous/format/proof",
      "if (mark !== undefined) {",
      'if (ownEntries.at(-1)?.index === index) return "proven"; if (mark !== undefined) {',
    ],
  ),
  canary(
    "restores-for-stranger",
    "members at other URLs take the backup",
    ({ rival }) => rival === "autopilot",
    [
      `${RESTORE}/decide-restore`,
      "if (!isRestorableAt(addresses, view.voters))",
      'if (!isRestorableAt(addresses, view.voters)) return { kind: "restore" }; if (false)',
    ],
  ),
  canary(
    "owner-is-silent",
    "an idle owner does not answer a clone",
    ({ rival }) => rival === "clone",
    ["backup/continuous/owner-check", "if (this.#maybeOwner() === undefined)", "if (true)"],
  ),
  canary(
    "owner-is-forgotten",
    "a clone takes the backup while its owner is down",
    ({ rival }) => rival === "clone",
    [`${RESTORE}/restorer`, "await this.#ownerNote.write();", ""],
  ),
  canary("write-waits", "a write waits for the store", beginsWith("long-outage"), [
    "autopilot/autopilot",
    "this.#hasServed = true;",
    "this.#hasServed = true; const put = member.writes.put.bind(member.writes);" +
      "member.writes.put = (request) => this.#dependencies.backup.find().catch(() => undefined).then(() => put(request));",
  ]),
  // ---- law 2 ----
  canary(
    "unreachable-is-empty",
    "a bucket that cannot be reached counts as empty",
    beginsWith("dark-loss"),
    [
      `${RESTORE}/decide-restore`,
      'if (view.kind === "failed")',
      'if (view.kind === "failed") return { kind: "no-backup" }; if (false)',
    ],
    ["autopilot/members/decide-arrival", "backupContentsWait(self.name, responses)", "undefined"],
  ),
  canary(
    "bucket-before-peers",
    "a restore is completed without asking the members again",
    beginsWith("comeback"),
    [`${RESTORE}/restorer`, "return await this.#prepare(view);", "await this.#prepare(view);"],
  ),
  canary(
    "restores-twice",
    "each member restores, and keeps its files although another one was first",
    beginsWith("calm-loss", 3),
    [`${RESTORE}/decide-restore`, "first!.name !== name", "false"],
    [
      `${RESTORE}/restorer`,
      "if (!(await this.#claim()))",
      "if (await this.#run.pause(3000), !(await this.#backup.completeRestore(), true))",
    ],
    [
      "autopilot/members/decide-arrival",
      "const duplicate =",
      'if (facts.backup?.kind === "restore") return facts.backup; const duplicate =',
    ],
  ),
  // ---- what is restored ----
  canary(
    "no-stand-in",
    "no follower uploads what a dead leader has left",
    beginsWith("calm-loss", 3),
    ["backup/service/member-source", '"none" : "stand-in"', '"none" : "none"'],
  ),
  canary("no-revision-bump", "a restore keeps the revision", restores, [
    "backup/continuous/restore",
    "return revisionAbove(isAheadOfClock ? snapshotRevision : seenRevision, clockRevision);",
    "return seenRevision;",
  ]),
  canary("loses-leases", "a restored database has no leases", beginsWith("chaos-loss"), [
    "recovery/restore/restored-database",
    "emptyBucket(transaction, MEMBERS_REMOVED_BUCKET);",
    'emptyBucket(transaction, MEMBERS_REMOVED_BUCKET); emptyBucket(transaction, "lease");',
  ]),
  // ---- left alone ----
  canary("lag-stays", "the last entry waits for another one", any, [
    `${WRITING}/writer`,
    "isDue && status.appliedIndex > appender.head.position.index",
    "isDue && status.appliedIndex > appender.head.position.index + 3",
  ]),
  canary("rehearsal-differs", "a rehearsal compares with another revision", any, [
    `${WRITING}/maintenance/rehearsal`,
    "? expected.revision : 0",
    "? expected.revision : keyStore.revision - 1",
  ]),
  canary(
    "problem-stays",
    "a problem outlives its cause",
    ({ storeFaults }) => storeFaults.includes("flaky"),
    [`${WRITING}/tasks`, "this.#problems.delete(task);", ""],
  ),
  canary("scratch-stays", "the file of a rehearsal is not removed", any, [
    `${WRITING}/maintenance/timeline-maintainer`,
    "await scratch.remove(database);",
    "",
  ]),
  canary(
    "never-idle",
    "upkeep goes on writing without new entries",
    ({ timing }) => timing.keepMs !== undefined,
    [
      `${WRITING}/maintenance/retention-ages`,
      "JSON.stringify(marks) !== JSON.stringify(storedMarks)",
      "true",
    ],
  ),
];
