/**
 * `walnut diff`: where two members or backups differ. Files and unrelated clusters go to
 * `values.ts`.
 *
 * Exit codes, as those of `diff`: 0 no difference, 1 differences, 2 the command failed.
 */
import { CodedError, describeError } from "../../base/errors.ts";
import type { KeyDifference } from "../../tools/database-view/compare-keys.ts";
import {
  areUnrelated,
  diffDatabases,
  type HistoryRelation,
} from "../../tools/database-view/diff.ts";
import { openDatabase } from "../../tools/database-view/open.ts";
import { type DatabaseFile, historyText } from "../../tools/database-view/database-file.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { isOutputLost } from "../output.ts";
import { databaseLocation } from "../sources/source.ts";
import { checkDatabaseFlags, type DatabaseFlags, withDatabase } from "../sources/sources.ts";
import { type Clients, clientsOf } from "../connection/client-flags.ts";
import {
  clusterPrefixOf,
  type EmptySource,
  emptySourceError,
  withSourceList,
} from "../import/source-list.ts";
import { type MemberDifference, compareAsMembers } from "./members.ts";
import { note, print, writeSlowly, base64, shownKey } from "../print/print.ts";
import { openBar, withBar } from "../print/progress.ts";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.ts";
import type { OwnContext } from "../command-line/command.ts";
import { RpcError } from "../../client/errors.ts";
import { UnreachableError } from "../../client/unreachable.ts";
import { type AnySource, hasDatabase, keysOf, withKeys } from "../sources/any-source.ts";
import { EXIT_DIFFERENT, EXIT_FAILED, KINDS, totalLines } from "./outcome.ts";
import { type Sides, sidesOf } from "./sides.ts";
import { diffValues, type ValueFlags } from "./values.ts";

/** Changes to show of the revision at which two databases have parted. */
const CHANGES_SHOWN = 3;
/** Half the usual memory for each side. */
const SORTER_LIMITS = { collectedBytes: 8 * 1024 * 1024, runBytes: 24 * 1024 * 1024 };
const PARTED_EARLIER =
  "The histories have parted before a compaction, which has removed the revision at which they did.";

interface DiffFlags extends DatabaseFlags, ValueFlags {
  readonly endpoints?: string;
  readonly clusterDir?: string;
  readonly values: boolean;
}

export async function diff(
  context: OwnContext,
  words: string[],
  flags: DiffFlags,
): Promise<number> {
  const sides = await sidesOf(context, words, flags);
  return withDamageNotes(context.platform, EXIT_FAILED, (reading) =>
    diffAny(reading, sides, flags),
  );
}

async function diffAny(platform: ReadingPlatform, sides: Sides, flags: DiffFlags): Promise<number> {
  const sources = [...sides.a.map(({ source }) => source), sides.b];
  let clients: Clients | undefined;
  try {
    checkDatabaseFlags(sources.filter(hasDatabase), flags);
    if (sources.some(({ kind }) => kind === "server")) {
      clients = await clientsOf({ ...flags, endpoints: undefined });
    }
    const left = sides.a[0]!.source;
    const right = sides.b;
    const wantsValues = flags.values || flags.destPrefix !== undefined || sides.a.length > 1;
    if (
      wantsValues ||
      !hasDatabase(left) ||
      !hasDatabase(right) ||
      (await areOtherClusters(sources, clients))
    ) {
      return await diffEnvironments(platform, sides, clients, flags);
    }
    return await withDatabase(platform, left, flags, (first) =>
      withDatabase(platform, right, flagsAfter(left, flags), (second) =>
        diffSources(platform, [first, second], clients, flags),
      ),
    );
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    note(describeError(error));
    return EXIT_FAILED;
  } finally {
    clients?.close();
  }
}

/**
 * The flags for the second source. Only the first backup goes back, so that a backup can be
 * compared with its own past.
 */
function flagsAfter(first: AnySource, flags: DatabaseFlags): DatabaseFlags {
  return first.kind === "backup" ? { ...flags, to: undefined } : flags;
}

/** Whether both are running servers, and say that they belong to different clusters. */
async function areOtherClusters(
  sources: readonly AnySource[],
  clients: Clients | undefined,
): Promise<boolean> {
  if (sources.some(({ kind }) => kind !== "server")) return false;
  const ids = new Set<bigint | undefined>();
  for (const { given } of sources) {
    try {
      ids.add((await clients!.open(given).memberList(false)).header?.clusterId);
    } catch (error) {
      if (!(error instanceof RpcError) || error instanceof UnreachableError) throw error;
      return false; // a learner does not say it, but its database does
    }
  }
  return ids.size > 1;
}

function diffEnvironments(
  platform: ReadingPlatform,
  { a, b }: Sides,
  clients: Clients | undefined,
  flags: DiffFlags,
): Promise<number> {
  // A source that the prefix leaves empty would not be compared, and the others would hide that.
  const onEmpty = (empty: EmptySource): void => {
    if (a.length > 1 && empty.prefix !== "" && !empty.hasLeasedKeys) throw emptySourceError(empty);
  };
  const backup = a.find(({ source }) => source.kind === "backup") ?? a[0]!;
  const optionsOfB = {
    flags: flagsAfter(backup.source, flags),
    clients,
    prefix: Buffer.from(clusterPrefixOf(flags)),
  };
  return withSourceList(platform, a, { flags, clientsFor: () => clients, onEmpty }, (left) =>
    withKeys(platform, b, optionsOfB, (right) => diffValues(left, right, flags)),
  );
}

async function diffSources(
  platform: ReadingPlatform,
  sources: readonly Source[],
  clients: Clients | undefined,
  flags: DiffFlags,
): Promise<number> {
  const opened: DatabaseFile[] = [];
  try {
    for (const source of sources) opened.push(await open(platform, source, clients));
    for (const { name, asDisk } of opened) await platform.checkFile({ path: name }, asDisk);
    const [a, b] = opened as [DatabaseFile, DatabaseFile];
    if (await areUnrelated(a, b)) {
      const prefix = Buffer.from(flags.prefix ?? "");
      return await diffValues(
        { name: a.name, pairs: keysOf(a, prefix) },
        { name: b.name, pairs: keysOf(b, prefix) },
        flags,
      );
    }
    const members =
      flags.prefix === undefined ? await compareAsMembers(platform, sources) : undefined;
    return await compare(a, b, members, flags);
  } finally {
    for (const database of opened) await database.close();
  }
}

async function open(
  platform: ReadingPlatform,
  source: Source,
  clients: Clients | undefined,
): Promise<DatabaseFile> {
  const where = await databaseLocation(platform.disk, source, note, clients);
  return withBar("Copying", (show) =>
    openDatabase({ ...platform, sorterLimits: SORTER_LIMITS }, where, show),
  );
}

async function compare(
  a: DatabaseFile,
  b: DatabaseFile,
  members: MemberDifference | undefined,
  { prefix, json }: DiffFlags,
): Promise<number> {
  const options = prefix === undefined ? {} : { prefix: Buffer.from(prefix) };
  let bar = openBar("Comparing");
  const endBar = (): void => {
    bar?.close();
    bar = undefined;
  };
  try {
    const { history, keys } = await diffDatabases(a, b, options, (done, total) =>
      bar?.show(done, total),
    );
    const counts = { "only-a": 0, "only-b": 0, value: 0, metadata: 0 };
    const isParted = history.kind === "parted" || members !== undefined;
    let partedBeforeCompaction = false;
    let batch = "";
    const heading = json
      ? [summaryJson(a, b, history, members)]
      : summaryLines(a, b, history, members);
    for await (const difference of keys) {
      if (bar !== undefined || heading.length > 0) {
        endBar(); // it must not be mixed with the lines
        print(...heading.splice(0));
      }
      counts[difference.kind]++;
      partedBeforeCompaction ||= difference.isFromBeforeCompaction;
      batch += `${json ? differenceJson(difference) : differenceLine(difference)}\n`;
      if (batch.length < 64 * 1024) continue;
      await writeSlowly(batch);
      if (isOutputLost()) return EXIT_FAILED;
      batch = "";
    }
    endBar();
    if (heading.length > 0) print(...heading);
    await writeSlowly(batch);
    const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
    if (json) {
      print(
        JSON.stringify({ type: "total", differences: total, ...counts, partedBeforeCompaction }),
      );
    } else {
      print(
        ...totalLines(counts),
        ...(!isParted && partedBeforeCompaction ? [PARTED_EARLIER] : []),
      );
    }
    return total > 0 || isParted ? EXIT_DIFFERENT : 0;
  } finally {
    endBar();
  }
}

// ---- text -----------------------------------------------------------------------------------------------------------

function summaryLines(
  a: DatabaseFile,
  b: DatabaseFile,
  { kind, revision, changes, sameIndex }: HistoryRelation,
  members: MemberDifference | undefined,
): string[] {
  const describe = (side: DatabaseFile): string => `${side.name}: ${historyText(side)}`;
  const revisionsUpTo = (last: number): string =>
    last === revision + 1 ? `revision ${last}` : `revisions ${revision + 1} to ${last}`;
  const verdicts: Readonly<Record<HistoryRelation["kind"], string>> = {
    same: `Both are at revision ${revision}.`,
    "a-ahead": `a continues the history of b, with ${revisionsUpTo(a.revision)}.`,
    "b-ahead": `b continues the history of a, with ${revisionsUpTo(b.revision)}.`,
    parted: `The histories part at revision ${revision}:`,
    unknown: `Whether one continues the other is unknown: revisions after ${revision} were compacted.`,
  };
  const lines = [`a  ${describe(a)}`, `b  ${describe(b)}`, ""];
  if (members !== undefined) lines.push(...memberLines(members));
  else if (sameIndex !== undefined) {
    lines.push(
      `Both have applied the log up to entry ${sameIndex}, but are at different revisions: one has diverged.`,
    );
  }
  if (members === undefined || kind === "parted") lines.push(verdicts[kind]);
  if (changes !== undefined) {
    lines.push(...changeLines("a", changes.a), ...changeLines("b", changes.b));
  }
  return [...lines, ""];
}

function memberLines({ index, differences, wrong }: MemberDifference): string[] {
  return [
    `The members have diverged: after entry ${index}, b has ${differences.join(", and ")}.`,
    wrong === null
      ? "Which one is right cannot be told from these two. Give walnut doctor the directories of all members."
      : `The log gives the content of ${wrong === "a" ? "b" : "a"}, so replace ${wrong}: walnut doctor with both directories prints the commands.`,
  ];
}

function changeLines(
  side: string,
  changes: NonNullable<HistoryRelation["changes"]>["a"],
): string[] {
  if (changes.length === 0) return [`  ${side}  no such change`];
  const lines = changes
    .slice(0, CHANGES_SHOWN)
    .map(({ key, value, isDeletion }) =>
      isDeletion
        ? `  ${side}  del ${shownKey(key)}`
        : `  ${side}  put ${shownKey(key)}, ${humanBytes(value.length)}`,
    );
  const more = changes.length - CHANGES_SHOWN;
  return more > 0 ? [...lines, `  ${side}  and ${more} more`] : lines;
}

function differenceLine({ kind, key, a, b }: KeyDifference): string {
  const line = `${KINDS[kind].padEnd(9)}  ${shownKey(key)}`;
  if (a === undefined || b === undefined) {
    const { value, modRevision } = (a ?? b)!;
    return `${line}  ${humanBytes(value.length)}, revision ${modRevision}`;
  }
  const pairs = [
    ["revision", a.modRevision, b.modRevision],
    ["created", a.createRevision, b.createRevision],
    ["version", a.version, b.version],
    ["lease", a.lease.toString(16), b.lease.toString(16)],
  ] as const;
  const others = pairs
    .filter(([, left, right]) => left !== right)
    .map(([name, left, right]) => `${name} ${left} | ${right}`);
  return `${line}  ${[...(kind === "value" ? [describeValues(a.value, b.value)] : []), ...others].join(", ")}`;
}

/** Where values begin to differ. The values themselves may be secrets. */
function describeValues(a: Uint8Array, b: Uint8Array): string {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  const sizes =
    a.length === b.length
      ? humanBytes(a.length)
      : `${humanBytes(a.length)} | ${humanBytes(b.length)}`;
  return `${sizes}, different from byte ${at < 0 ? a.length : at}`;
}

// ---- JSON -----------------------------------------------------------------------------------------------------------

function summaryJson(
  a: DatabaseFile,
  b: DatabaseFile,
  { kind, revision }: HistoryRelation,
  members: MemberDifference | undefined,
): string {
  const side = ({ name, revision: last, compactRevision, applied }: DatabaseFile): object => ({
    name,
    revision: last,
    compactRevision,
    consistentIndex: applied.consistentIndex,
  });
  return JSON.stringify({
    type: "summary",
    history: members === undefined ? kind : "parted",
    revision,
    a: side(a),
    b: side(b),
    members,
  });
}

function differenceJson({ kind, key, a, b }: KeyDifference): string {
  const side = (pair: KeyDifference["a"]): object | undefined =>
    pair && {
      valueBytes: pair.value.length,
      createRevision: pair.createRevision,
      modRevision: pair.modRevision,
      version: pair.version,
      lease: pair.lease.toString(16),
    };
  return JSON.stringify({
    type: "key",
    key: base64(key),
    difference: kind,
    a: side(a),
    b: side(b),
  });
}
