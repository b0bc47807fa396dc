/**
 * Reads the versions of one key for the web page of `walnut open`, with what changed between them
 * and the command that undoes each. The page requests this as the view `versions`. If there is a
 * log, the view also says who made each version, and when.
 */
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { whatHappened } from "../history/history-lines.ts";
import { type KeyHistory, type KeyHistoryOptions, readKeyHistory } from "../history/key-history.ts";
import type { KeyVersion } from "../history/key-version.ts";
import type { DataSource } from "./data-source.ts";
import { type ExplorerDependencies, isServerLocation, type OnProgress } from "./dependencies.ts";
import { nameOf, namesAbove } from "./name.ts";
import { requestView } from "./request-view.ts";
import { managerLines, valueChanges, valueText } from "./shown-value.ts";
import { readStoredVersions } from "./stored-versions.ts";
import { ServerLog } from "./timeline/server-log.ts";
import {
  NO_CONNECTION,
  type UndoSource,
  undoSourceOfFiles,
  undoSourceOfServer,
  undoVersionCommands,
} from "./undo-commands.ts";
import type { VersionsView, VersionView } from "./views.ts";

/** One view has at most this many versions. */
const SHOWN_VERSIONS_MAX = 25;

/** What the page shows during each step of `readKeyHistory`. */
const STEP_TEXTS = {
  log: "Reading the log",
  replay: "Replaying the log",
} as const;

/** The fields of a version that is a deletion, or whose value is not known. */
const NO_VALUE = {
  value: null,
  stored: null,
  syntax: "text",
  isCut: false,
  isMasked: false,
} as const;

interface VersionsOptions {
  /** The number of newest versions to leave out. The page uses it to show older versions. */
  readonly skip: number;
  /**
   * Whether to replay even a long log if its outcomes are not recorded. A replay applies the whole
   * log to a temporary database, which can take minutes.
   */
  readonly mayReplay: boolean;
}

export async function readVersionsView(
  dependencies: ExplorerDependencies,
  source: DataSource,
  key: Uint8Array,
  { skip, mayReplay }: VersionsOptions,
  onProgress: OnProgress,
): Promise<VersionsView> {
  const { wording } = dependencies;
  const all = await readAllVersions(dependencies, source, key, mayReplay, onProgress);
  const { versions } = all;

  const { location } = source;
  const undoSource = isServerLocation(location)
    ? undoSourceOfServer(location.connection ?? NO_CONNECTION, location.endpoint)
    : undoSourceOfFiles(location);

  // Show the versions at the positions `[start, end)`, the newest first.
  const end = Math.max(0, versions.length - skip);
  const start = Math.max(0, end - SHOWN_VERSIONS_MAX);
  const shownVersions: VersionView[] = [];
  for (let position = end - 1; position >= start; position--) {
    const version = versions[position]!;
    const isNewest = position === versions.length - 1;
    const view = versionView(key, undoSource, version, versions[position - 1], isNewest);
    const request = version.entry === undefined ? null : requestView(wording, version.entry);
    shownVersions.push({ ...view, request });
  }

  return {
    key: nameOf(wording, key),
    above: namesAbove(wording, key),
    versions: shownVersions,
    skipped: versions.length - end,
    total: versions.length,
    notes: all.notes,
    canReplay: all.needsReplay,
  };
}

/**
 * Describes one version, but not the request that made it.
 *
 * @param previous the version before it, if that is known
 * @param isNewest whether the key has not been changed since
 */
export function versionView(
  key: Uint8Array,
  undoSource: UndoSource,
  version: KeyVersion,
  previous: KeyVersion | undefined,
  isNewest: boolean,
): VersionView {
  const { revision, value, isCertain } = version;
  const keyText = Buffer.from(key).toString();
  const previousValue = previous?.deleted === true ? undefined : previous?.value;
  const hasBothValues = value !== undefined && previousValue !== undefined;
  return {
    revision: revision ?? null,
    what: whatHappened(version),
    isCertain,
    request: null,
    changes: hasBothValues ? valueChanges(keyText, previousValue, value) : [],
    ...(value === undefined ? NO_VALUE : valueText(keyText, value)),
    valueBytes: value?.length ?? 0,
    managers: value === undefined ? [] : managerLines(keyText, value),
    undo: undoVersionCommands(undoSource, key, version, previous, isNewest),
  };
}

/** Reads the versions as `walnut history` does, or from the database alone if there is no log. */
async function readAllVersions(
  dependencies: ExplorerDependencies,
  source: DataSource,
  key: Uint8Array,
  mayReplay: boolean,
  onProgress: OnProgress,
): Promise<KeyHistory> {
  const options: KeyHistoryOptions = {
    scratch: source.replayPath,
    isThorough: mayReplay,
    onProgress: (step, done, total) => onProgress(STEP_TEXTS[step], done, total),
  };
  const { log, db } = await source.files(onProgress);
  if (log !== undefined) {
    // An archive has no `.snap` file, so the names of the members come from its database.
    const isArchiveWithDatabase = source.view.kind === "archive" && db !== undefined;
    const files = isArchiveWithDatabase ? { ...log, membersDb: db } : log;
    return readKeyHistory({ ...dependencies, timesOf: fileTimes }, files, key, options);
  }

  const stored = await source.withDatabase(onProgress, (database) =>
    readStoredVersions(database, key, onProgress),
  );
  const serverLog = new ServerLog(source.location);
  try {
    const state = await serverLog.state();
    if (state.kind === "open") {
      const { disk, timesOf, source: files } = state.log;
      const remote = { ...dependencies, disk, timesOf };
      const history = await readKeyHistory(remote, files, key, { ...options, stored });
      if (state.log.failure !== undefined) throw state.log.failure;
      return history;
    }
  } finally {
    await serverLog.forget();
  }

  const notes = [
    "Who made a version is only in the log: open a data directory or a backup to see it.",
  ];
  if (stored.hasOmittedVersions) notes.push("Older versions were left out.");
  return { versions: stored.versions, notes, needsReplay: false };
}
