/** Asks each tool for the log about a member, and compares its statements with the truth. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { until } from "../../../../src/base/test-support/until.ts";
import type {
  ActivityView,
  ChangeView,
  RangeView,
} from "../../../../src/tools/explorer/timeline/views.ts";
import type { ResponseLine } from "../../../../src/tools/explorer/views.ts";
import type { CommandRunner } from "../../../support/command-runner.ts";
import { changedKeys, type Run, type Truth } from "./aged-member.ts";
import { KEYS, plain, type State, type StoredKey } from "./requests.ts";
import { Tally } from "./tally.ts";

/** `undo` runs once for each request that it is asked about, so it is usually asked about a part. */
const UNDO_EVERY = process.env["WALNUT_CASES"] === "all" ? 1 : 8;

/** What the tools are asked about, and how they reach it. */
export interface Subject extends Run {
  readonly runner: CommandRunner;
  /** The arguments that name the source: a directory, or the flags of a connection. */
  readonly source: readonly string[];
  /** `undo` writes if it gets `--endpoints`, so it may need other arguments. */
  readonly undoSource?: readonly string[];
}

interface LogLine {
  readonly index: number;
  readonly user?: string;
  readonly outcome: string;
  readonly succeeded?: boolean;
  readonly revision?: number;
  readonly deletedCount?: number;
}

interface HistoryLine {
  readonly index?: number;
  readonly user?: string;
  readonly revision?: number;
  readonly version?: number;
  readonly deleted: boolean;
  readonly value?: string;
  readonly certain: boolean;
}

interface UndoLine {
  readonly key?: string;
  readonly change?: string;
  readonly old?: { readonly value?: string; readonly doubt?: string } | null;
  readonly incomplete?: boolean;
}

const TOOLS = { log: askLog, history: askHistory, undo: askUndo, Timeline: askTimeline };

/** `WALNUT_TOOLS=log,undo` asks only those. */
const ASKED_TOOLS = process.env["WALNUT_TOOLS"]?.split(",") ?? Object.keys(TOOLS);

/** Runs a subtest for each tool, in which `check` gets the tally of that tool's statements. */
export async function checkTools(
  t: TestContext,
  title: string,
  subject: Subject,
  check: (tally: Tally) => void,
): Promise<void> {
  for (const [tool, ask] of Object.entries(TOOLS)) {
    if (!ASKED_TOOLS.includes(tool)) continue;
    await t.test(`${tool}, ${title}`, async (subtest) => {
      const tally = new Tally();
      await ask(subject, tally);
      subtest.diagnostic(String(tally));
      check(tally);
    });
  }
}

async function askLog(subject: Subject, tally: Tally): Promise<void> {
  const { lines } = await jsonLines<LogLine>(subject, ["log", ...subject.source, "--revisions"]);
  const linesByIndex = new Map(lines.map((line) => [line.index, line]));
  assert.equal(linesByIndex.size, lines.length, "an entry is listed twice");

  for (const truth of subject.truths) {
    const place = `entry ${truth.index}`;
    const line = linesByIndex.get(truth.index);
    assert.ok(line, `${place} is not listed`);
    judgeUser(tally, truth, line.user);
    judgeOutcome(tally, truth, line);

    const { deletes } = countsOf(truth);
    if (deletes > 0 || line.deletedCount !== undefined) {
      tally.judge("the number of deleted keys", place, line.deletedCount, deletes);
    }
  }
}

function judgeUser(tally: Tally, { index, user }: Truth, told = ""): void {
  if (user !== undefined) tally.judge("the user", `entry ${index}`, told, user);
}

/** Compares the fields that `log` and the Timeline have in common. */
function judgeOutcome(
  tally: Tally,
  { index, path, isRejected, succeeded, before, after }: Truth,
  told: Pick<LogLine, "outcome" | "succeeded"> & { readonly revision?: number | null },
): void {
  const place = `entry ${index}`;
  const outcome = told.outcome === "unknown" ? undefined : told.outcome;
  tally.judge("the outcome", place, outcome, isRejected ? "rejected" : "applied");
  if (path === "kv/txn" && !isRejected) tally.judge("the branch", place, told.succeeded, succeeded);

  const revision = told.revision ?? undefined;
  if (after.revision > before.revision) {
    tally.judge("the revision", place, revision, after.revision);
  } else if (revision !== undefined) {
    tally.judge("the revision", place, revision, "none");
  }
}

async function askHistory(subject: Subject, tally: Tally): Promise<void> {
  for (const key of KEYS) {
    const { lines, stderr } = await jsonLines<HistoryLine>(subject, [
      "history",
      ...subject.source,
      key,
    ]);
    const isDoubted = doubtsIn(stderr);

    for (const truth of subject.truths) {
      const place = `entry ${truth.index}, ${key}`;
      const line = lines.find(({ index }) => index === truth.index);
      const isChanged = changedKeys(truth).includes(key);
      if (line === undefined && !isChanged && !isDoubted(truth.index)) continue;

      const isOpen = line === undefined ? isDoubted(truth.index) : !line.certain;
      tally.judge("the change", place, isOpen ? undefined : line !== undefined, isChanged);
      if (line === undefined || isOpen || !isChanged) continue;
      judgeUser(tally, truth, line.user);
      tally.judge("the revision", place, line.revision, truth.after.revision);
      judgeVersion(subject, tally, key, line, truth.after);
    }

    // A version from `db` is stated even if its request is not known.
    for (const line of lines.filter(({ index }) => index === undefined)) {
      const state = subject.states.find(({ revision }) => revision === line.revision);
      assert.ok(state, `${key} has a version without an entry at revision ${line.revision}`);
      judgeVersion(subject, tally, key, line, state);
    }

    const revisions = lines.flatMap(({ revision, certain }) => (certain ? (revision ?? []) : []));
    const ascending = [...new Set(revisions)].sort((a, b) => a - b);
    assert.deepEqual(revisions, ascending, `the order of the versions of ${key}`);
  }
}

/** Reads the note of `history` on the entries that may have changed the key. A long list is cut. */
function doubtsIn(stderr: string): (index: number) => boolean {
  const list = /is not certain: ([\d, …]+)/.exec(stderr)?.[1] ?? "";
  const indexes = list.match(/\d+/g)?.map(Number) ?? [];
  return (index) => indexes.includes(index) || (list.includes("…") && index > indexes.at(-1)!);
}

function judgeVersion(
  run: Run,
  tally: Tally,
  key: string,
  { deleted, value, version }: HistoryLine,
  { revision, keys }: State,
): void {
  const place = `revision ${revision}, ${key}`;
  const stored = keys.get(key);
  const told = deleted ? "absent" : value && plain(value);
  tally.judge(
    "the value",
    place,
    told,
    stored?.value ?? "absent",
    !isOlderThanLog(run, key, stored),
  );
  // The puts are counted from the creation of the key, which may be older than the log.
  tally.judge("the version", place, version, stored?.version ?? 0, false);
}

async function askUndo(subject: Subject, tally: Tally): Promise<void> {
  const { truths, source, undoSource = source } = subject;
  for (const truth of truths.filter(({ index }) => index % UNDO_EVERY === 0)) {
    const words = ["undo", ...undoSource, "--index", String(truth.index), "--show-values"];
    const { lines } = await jsonLines<UndoLine>(subject, words, [0, 1]);
    const summary = lines.pop();
    const planned = new Map(lines.map((line) => [plain(line.key), line]));

    const changed = changedKeys(truth);
    for (const key of new Set([...changed, ...planned.keys()])) {
      const old = truth.before.keys.get(key);
      const oldValue = changed.includes(key) ? (old?.value ?? "absent") : "unchanged";
      const told = oldValueIn(planned.get(key), summary);
      const isKnowable = !changed.includes(key) || !isOlderThanLog(subject, key, old);
      tally.judge("the old value", `entry ${truth.index}, ${key}`, told, oldValue, isKnowable);
    }
  }
}

/** Returns what a plan says that a key was before the request, or undefined if it is in doubt. */
function oldValueIn(line: UndoLine | undefined, summary: UndoLine | undefined): string | undefined {
  if (line === undefined) return summary?.incomplete === false ? "unchanged" : undefined;
  if (line.old?.doubt !== undefined) return undefined;
  if (line.change === "created") return "absent";
  return line.old?.value && plain(line.old.value);
}

/** Whether a key had this value already when the log began. */
function isOlderThanLog({ truths }: Run, key: string, stored: StoredKey | undefined): boolean {
  return stored !== undefined && stored.value === truths[0]!.before.keys.get(key)?.value;
}

async function askTimeline(subject: Subject, tally: Tally): Promise<void> {
  const changes = await readTimeline(subject);
  for (const truth of subject.truths) {
    const place = `entry ${truth.index}`;
    const change = changes.find(({ index }) => index === truth.index);
    const hasChanges = truth.after.revision > truth.before.revision;
    if (change === undefined) {
      tally.judge("the change", place, false, hasChanges);
      continue;
    }
    judgeUser(tally, truth, /^by (\S+)/.exec(change.by)?.[1]);
    judgeOutcome(tally, truth, change);

    // The page says so if a request may have changed more keys, or in another way.
    const { creates, updates, deletes, puts, openRequests } = change;
    const isExact = puts === 0 && openRequests === 0;
    const told = isExact ? JSON.stringify({ creates, updates, deletes }) : undefined;
    tally.judge("the counts", place, told, JSON.stringify(countsOf(truth)));
    if (hasChanges) {
      tally.judge("the revision", place, change.revision ?? undefined, truth.after.revision);
    }
  }
}

/** Runs `walnut open`, and requests the list of all changes as its page does. */
async function readTimeline({ runner, source }: Subject): Promise<ChangeView[]> {
  const { output, ended } = runner.start(["open", ...source]);
  await until(() => output.stdout.includes("\n") || output.code !== undefined, "the page's URL");
  assert.equal(output.code, undefined, output.stderr);
  const url = output.stdout.split("\n")[0]!;
  try {
    let activity = await readView<ActivityView>(url, "activity");
    while (activity.progress !== null) activity = await readView(url, "activity");
    assert.equal(activity.unit, "entry", "the Timeline does not show the log");

    const changes: ChangeView[] = [];
    for (;;) {
      const range = await readView<RangeView>(url, `range?after=${changes.at(-1)?.index ?? 0}`);
      changes.push(...range.changes);
      if (!range.hasMore) return changes;
    }
  } finally {
    runner.interrupt();
    await ended;
  }
}

async function readView<View>(url: string, path: string): Promise<View> {
  const text = await (await fetch(`${url}api/${path}`)).text();
  const last = JSON.parse(text.trimEnd().split("\n").at(-1)!) as ResponseLine<View>;
  assert.equal(last.kind, "result", `${path}: ${text}`);
  return last.result;
}

function countsOf(truth: Truth): { creates: number; updates: number; deletes: number } {
  const counts = { creates: 0, updates: 0, deletes: 0 };
  for (const key of changedKeys(truth)) {
    if (!truth.after.keys.has(key)) counts.deletes++;
    else if (truth.before.keys.has(key)) counts.updates++;
    else counts.creates++;
  }
  return counts;
}

async function jsonLines<Line>(
  { runner }: Subject,
  words: readonly string[],
  exitCodes: readonly number[] = [0],
): Promise<{ lines: Line[]; stderr: string }> {
  const { code, stdout, stderr } = await runner.start([...words, "--json"]).ended;
  assert.ok(exitCodes.includes(code!), `${words.join(" ")} has exited with ${code}: ${stderr}`);
  const lines = stdout.split("\n").filter((line) => line !== "");
  return { lines: lines.map((line) => JSON.parse(line) as Line), stderr };
}
