/**
 * `walnut undo` lists the keys that some requests have deleted or overwritten. With `--endpoints`,
 * it writes their old values back as ordinary transactions. The source is never changed.
 *
 * This file reads the flags, and gets the plan, which is the list of those keys with their old
 * values. The plan comes from one of two kinds of source:
 *
 * - From files: a data directory, a snapshot, an archive or a backup. `tools/undo/find-plan.ts`
 *   explains how the old values are found there.
 * - From the history of a running server (`tools/undo/server/server-plan.ts`).
 *
 * `carry-out.ts` then lists or writes the plan. The exit code is 1 if a key was skipped or may be
 * missing, or if the command has failed, and otherwise 0.
 */
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { InvariantError } from "../../../base/errors.ts";
import type { Client } from "../../../client/client.ts";
import type { ReplayProgress } from "../../../recovery/replay/replay.ts";
import { HistoryError } from "../../history/errors.ts";
import type { Source } from "../../../readers/source/source.ts";
import { clusterIdOf, visitPlan } from "../find-plan.ts";
import { visitServerPlan } from "../server/server-plan.ts";
import type { Points } from "../key-history.ts";
import { OWN_CLUSTER } from "../../../config/cluster-dir/layout.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import type { Point } from "../../../cli/command/flag-values.ts";
import { type Clients, clientsOf, parseEndpoints } from "../../../cli/connection/client-flags.ts";
import { maybeNamedEndpoints } from "../../../cli/connection/named-cluster.ts";
import { LOCAL_TIME } from "../../../cli/print/local-time.ts";
import { openBar } from "../../../cli/print/progress.ts";
import { backupPointOf } from "../../../cli/sources/backup-flags.ts";
import { noteFindings } from "../../../cli/sources/damage-notes.ts";
import { entryUpTo, type EntryUse } from "../../history/command/entry-up-to.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { replaySources, withCurrentLog } from "../../../cli/sources/local-source.ts";
import { withoutSyncs } from "../../../cli/sources/scratch.ts";
import { sourceAt } from "../../../cli/sources/source.ts";
import { withSha256 } from "../../../cli/sources/with-sha256.ts";
import { withTemporaryDirectory } from "../../../cli/process/temporary-directories.ts";
import { carryOut } from "./carry-out.ts";
import type { UndoFlags, UndoRequest } from "./request.ts";
import { checkClusterId } from "./same-cluster.ts";
import { type Selection, selectionOf } from "./selection-flags.ts";

const EXIT_FAILED = 1;

/** Returns the index of the last entry up to a time in milliseconds since 1970. */
type FindEntry = (ms: number, use: EntryUse) => Promise<number>;

/** Runs the command, and returns its exit code. */
export async function undo(
  context: OwnContext,
  [argument]: [string?],
  flags: UndoFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  checkPointFlags(context, flags);
  const selection = selectionOf(flags, flags.from, context.reject);

  const source = await sourceOf(context, argument, flags);
  if (source.kind === "server") {
    checkServerFlags(context, source.given, flags);
    return undoFromServer(platform, source.given, argument, flags, selection);
  }

  // A backup is fetched up to its end, because the later entries show which keys were changed
  // again.
  const from = maybeSinglePoint(flags) ?? backupPointOf(flags.from);
  const need = { kind: "log", from, to: undefined, isReplayed: true } as const;
  return withCurrentLog(platform, source, flags, need, (local) =>
    withTemporaryDirectory((scratch) => undoFromFiles(platform, local, scratch, flags, selection)),
  );
}

/** Checks that the flags name the requests in exactly one way, or name only a namespace. */
function checkPointFlags({ reject }: OwnContext, flags: UndoFlags): void {
  const { index, revision, from, to, namespace } = flags;
  const wayCount = [index, revision, from ?? to].filter((value) => value !== undefined).length;
  if (wayCount > 1 || (wayCount === 0 && namespace === undefined)) {
    reject(
      "name the request, with either --index or --revision; several with --from and --to; or a deleted namespace with --namespace",
    );
  }
  if ((from === undefined) !== (to === undefined)) {
    reject("give both --from and --to; `--to end` includes the newest request");
  }
}

/** Rejects the flags that need a log, which a server does not give to its clients. */
function checkServerFlags({ reject }: OwnContext, url: string, flags: UndoFlags): void {
  const logFlags = [
    flags.index,
    flags.namespace,
    flags.base,
    flags.walDir,
    flags.timeline,
    flags.onlyUser,
  ];
  const points = [flags.from, flags.to].filter((point) => point !== undefined && point !== "end");
  const needsLog =
    logFlags.some((value) => value !== undefined) || points.some(({ kind }) => kind !== "revision");
  if (needsLog) {
    reject(
      `${url} is a server, which knows only revisions: use --revision N or --from rev:N --to rev:M, or name a data directory or a backup`,
    );
  }
  if (flags.except !== undefined || flags.onlyDeletes === true) {
    reject(
      "--except and --only-deletes need each change of the range: name a data directory, a snapshot or a backup as the source",
    );
  }
}

/** Returns the source that the argument names, or else the cluster of the flags and variables. */
async function sourceOf(
  { platform, reject }: OwnContext,
  argument: string | undefined,
  flags: UndoFlags,
): Promise<Source> {
  if (argument !== undefined && argument !== OWN_CLUSTER) return sourceAt(platform.disk, argument);
  const endpoints = await maybeNamedEndpoints(flags);
  if (endpoints === undefined) {
    return reject(
      "name a data directory or a backup, or a running cluster with --endpoints URL or --cluster-dir",
    );
  }
  return { kind: "server", given: endpoints };
}

/**
 * Reads the old values from a log and the databases beside it.
 *
 * @param scratch an empty directory for the replay
 */
async function undoFromFiles(
  platform: NodePlatform,
  { source, timeline, endpoint: respondingMember }: LocalSource,
  scratch: string,
  flags: UndoFlags,
  selection: Selection,
): Promise<number> {
  const sources = await replaySources(platform.disk, source, flags);
  const path = source.kind === "archive" ? source.directory : resolve(source.given);
  const points = await pointsOf(flags, (ms, use) =>
    entryUpTo(platform, path, sources.walDir, ms, use),
  );
  const request: UndoRequest = {
    ...flags,
    source: source.given,
    points,
    isSingle: maybeSinglePoint(flags) !== undefined,
    timeline,
    suggestedEndpoints:
      respondingMember === undefined ? undefined : await maybeNamedEndpoints(flags),
  };

  // The base is the database from which the replay starts. If the source is itself a database file,
  // that file is the base, and `--base` names an additional, earlier backup.
  const baseFlag = flags.base === undefined ? undefined : resolve(flags.base);
  const backup = baseFlag === sources.base ? undefined : baseFlag;

  const writer = await maybeConnectWriter(platform, flags, sources.walDir);
  const bar = openBar("Reading");
  try {
    const options = {
      ...sources,
      ...selection,
      points,
      backup,
      namespace: flags.namespace,
      scratch: join(scratch, "db"),
      onFindings: noteFindings,
      onProgress: ({ bytesDone, bytesTotal }: ReplayProgress) => bar?.show(bytesDone, bytesTotal),
    };
    let isComplete = true;
    await visitPlan(withSha256(platform), options, async (plan) => {
      bar?.close();
      isComplete = await carryOut(plan, writer?.client, request);
    });
    return isComplete ? 0 : EXIT_FAILED;
  } finally {
    bar?.close();
    writer?.clients.close();
  }
}

/**
 * Connects to the cluster of `--endpoints`, if that flag is given. The caller must close `clients`.
 *
 * @throws CommandFailure if the server belongs to another cluster than the log
 */
async function maybeConnectWriter(
  platform: NodePlatform,
  flags: UndoFlags,
  walDir: string | undefined,
): Promise<{ readonly client: Client; readonly clients: Clients } | undefined> {
  if (flags.endpoints === undefined) return undefined;
  const clients = await clientsOf({ ...flags, endpoints: undefined });
  const endpoints = parseEndpoints(flags.endpoints).join(",");
  const client = clients.open(endpoints);
  try {
    const { header } = await client.memberList(false);
    const logClusterId = walDir === undefined ? undefined : await clusterIdOf(platform, walDir);
    checkClusterId(
      { name: endpoints, clusterId: header?.clusterId },
      { name: "the log", clusterId: logClusterId },
    );
  } catch (error) {
    clients.close();
    throw error;
  }
  return { client, clients };
}

/**
 * Reads the old values from the history that the cluster still has.
 *
 * @param url the URL of one member, or several URLs with commas between them
 * @param argument the source argument as it was typed, if there is one
 */
async function undoFromServer(
  platform: NodePlatform,
  url: string,
  argument: string | undefined,
  flags: UndoFlags,
  { prefix, isWholeKey }: Selection,
): Promise<number> {
  const points = await pointsOf(flags, () =>
    Promise.reject(new InvariantError("a server has no times")),
  );
  const request: UndoRequest = {
    ...flags,
    source: argument,
    points,
    isSingle: maybeSinglePoint(flags) !== undefined,
    timeline: undefined,
    suggestedEndpoints: url,
  };

  const clients = await clientsOf({ ...flags, endpoints: undefined });
  const reader = clients.open(url);
  try {
    // Only `--endpoints` makes the command write. An environment variable with endpoints never
    // does.
    const { endpoints } = flags;
    let writer: Client | undefined;
    if (endpoints === url) {
      writer = reader;
    } else if (endpoints !== undefined) {
      writer = clients.open(endpoints);
      const { header: readerHeader } = await reader.memberList(false);
      const { header: writerHeader } = await writer.memberList(false);
      checkClusterId(
        { name: endpoints, clusterId: writerHeader?.clusterId },
        { name: url, clusterId: readerHeader?.clusterId },
      );
    }

    let isComplete = true;
    const temporary = { disk: platform.disk, directory: tmpdir() };
    await visitServerPlan(temporary, reader, { url, points, prefix, isWholeKey }, async (plan) => {
      isComplete = await carryOut(plan, writer, request);
    });
    return isComplete ? 0 : EXIT_FAILED;
  } finally {
    clients.close();
  }
}

/** Returns the one request that `--index` or `--revision` names. */
function maybeSinglePoint({ index, revision }: UndoFlags): Points["from"] | undefined {
  if (index !== undefined) return { index };
  return revision === undefined ? undefined : { revision };
}

/**
 * Returns the first and the last request to undo, with times replaced by indexes. Returns undefined
 * if only a namespace is given.
 *
 * @throws HistoryError if two times are in the wrong order, or have no entry between them
 */
async function pointsOf(flags: UndoFlags, findEntry: FindEntry): Promise<Points | undefined> {
  const single = maybeSinglePoint(flags);
  if (single !== undefined) return { from: single, to: single };

  const { from, to } = flags;
  if (from === undefined || to === undefined) return undefined;
  if (from.kind === "time" && to !== "end" && to.kind === "time") {
    return pointsOfPeriod(from.first, to.last, findEntry);
  }
  return { from: await firstPointOf(from, findEntry), to: await lastPointOf(to, findEntry) };
}

async function firstPointOf(from: Point, findEntry: FindEntry): Promise<Points["from"]> {
  if (from.kind !== "time") return from;
  return { index: await firstEntryFrom(from.first, findEntry) };
}

async function lastPointOf(to: Point | "end", findEntry: FindEntry): Promise<Points["to"]> {
  if (to === "end" || to.kind !== "time") return to;
  return { index: await findEntry(to.last, "range end") };
}

async function pointsOfPeriod(fromMs: number, toMs: number, findEntry: FindEntry): Promise<Points> {
  const start = LOCAL_TIME.local(fromMs);
  const end = LOCAL_TIME.local(toMs);
  if (fromMs > toMs) {
    const detail = `--from (${start}) is after --to (${end}): a time without a date is the last such one that has begun. \`--to end\` includes the newest request`;
    throw new HistoryError("HISTORY_TIME_NOT_FOUND", detail);
  }

  const firstIndex = await firstEntryFrom(fromMs, findEntry);
  const lastIndex = await findEntry(toMs, "range end");
  if (firstIndex > lastIndex) {
    const detail = `the log has no entry from ${start} to ${end}`;
    throw new HistoryError("HISTORY_TIME_NOT_FOUND", detail);
  }
  return { from: { index: firstIndex }, to: { index: lastIndex } };
}

/** Returns the index of the first entry that is not known to be from before a time. */
async function firstEntryFrom(ms: number, findEntry: FindEntry): Promise<number> {
  const lastEarlierIndex = await findEntry(ms - 1, "range start");
  return lastEarlierIndex + 1;
}
