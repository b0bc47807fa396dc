/** The versions of a key with their differences: who made them, and when. */
import { whatHappened } from "../history/history-lines.ts";
import { readKeyHistory } from "../history/key-history.ts";
import type { KeyVersion } from "../history/key-version.ts";
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import type { DataSource } from "./data-source.ts";
import type { ExplorerDependencies, OnProgress } from "./dependencies.ts";
import { nameOf, namesAbove } from "./name.ts";
import { requestView } from "./request-view.ts";
import { managerLines, valueChanges, valueText } from "./shown-value.ts";
import { readStoredVersions } from "./stored-versions.ts";
import {
  NO_CONNECTION,
  undoCommands,
  undoOfFiles,
  undoOfServer,
  type UndoSource,
} from "./undo-commands.ts";
import type { VersionsView, VersionView } from "./views.ts";

/** Versions on a page. */
const VERSIONS_MAX = 25;

export interface VersionsOptions {
  /** Newer versions to leave out. */
  readonly skip: number;
  /** Replays the log where the versions do not follow from the requests alone. */
  readonly replays: boolean;
}

export async function readVersions(
  d: ExplorerDependencies,
  source: DataSource,
  key: Uint8Array,
  { skip, replays }: VersionsOptions,
  onProgress: OnProgress,
): Promise<VersionsView> {
  const { versions, notes, canReplay } = await readAll(d, source, key, replays, onProgress);
  const end = Math.max(0, versions.length - skip);
  const start = Math.max(0, end - VERSIONS_MAX);
  const shown: VersionView[] = [];
  const { place } = source;
  const undo =
    "client" in place
      ? undoOfServer(place.connection ?? NO_CONNECTION, place.endpoint)
      : undoOfFiles(place);
  for (let i = end - 1; i >= start; i--) {
    const { entry } = versions[i]!;
    const view = versionView(
      { key, undo },
      versions[i]!,
      versions[i - 1],
      i === versions.length - 1,
    );
    shown.push(entry === undefined ? view : { ...view, request: requestView(d.wording, entry) });
  }
  return {
    key: nameOf(d.wording, key),
    above: namesAbove(d.wording, key),
    versions: shown,
    skipped: versions.length - end,
    total: versions.length,
    notes,
    canReplay: canReplay && versions.some(isUnclear),
  };
}

const isUnclear = ({ revision, entry, isCertain }: KeyVersion): boolean =>
  revision === undefined || entry === undefined || !isCertain;

async function readAll(
  d: ExplorerDependencies,
  source: DataSource,
  key: Uint8Array,
  replays: boolean,
  onProgress: OnProgress,
): Promise<{ versions: readonly KeyVersion[]; notes: readonly string[]; canReplay: boolean }> {
  const { log, db } = await source.files(onProgress);
  if (log === undefined) {
    const { versions, isCut } = await source.withDatabase(onProgress, (database) =>
      readStoredVersions(database, key, onProgress),
    );
    const cut = isCut ? ["Older versions were left out."] : [];
    return {
      versions,
      notes: [
        "Who made a version is only in the log: open a data directory or a backup to see it.",
        ...cut,
      ],
      canReplay: false,
    };
  }
  const { scratchFile } = source;
  // An archive has no `.snap` file with the names of the members.
  const files =
    source.view.kind === "archive" && db !== undefined ? { ...log, membersDb: db } : log;
  try {
    const { versions, notes } = await readKeyHistory({ ...d, timesOf: fileTimes }, files, key, {
      scratch: scratchFile,
      skipsReplay: !replays,
      onProgress: (step, done, total) => onProgress(STEPS[step], done, total),
    });
    const [first] = await listSegments(d.disk, log.walDir);
    return { versions, notes, canReplay: !replays && (first?.index ?? 0) <= 1 };
  } finally {
    // It exists only if the log was replayed.
    if (replays) await d.disk.removeFile(scratchFile).catch(() => undefined);
  }
}

const STEPS = {
  database: "Reading the keys",
  log: "Reading the log",
  replay: "Replaying the log",
} as const;

const NO_VALUE = {
  value: null,
  stored: null,
  syntax: "text",
  isCut: false,
  isMasked: false,
} as const;

/** A version without its request. @param before the version before it, if that is known */
export function versionView(
  { key, undo }: { readonly key: Uint8Array; readonly undo: UndoSource },
  version: KeyVersion,
  before: KeyVersion | undefined,
  isNewest: boolean,
): VersionView {
  const { revision, value, isCertain } = version;
  const name = Buffer.from(key).toString();
  const old = before?.deleted === true ? undefined : before?.value;
  return {
    revision: revision ?? null,
    what: whatHappened(version),
    isCertain,
    request: null,
    changes: value === undefined || old === undefined ? [] : valueChanges(name, old, value),
    ...(value === undefined ? NO_VALUE : valueText(name, value)),
    valueBytes: value?.length ?? 0,
    managers: value === undefined ? [] : managerLines(name, value),
    undo: undoCommands(undo, key, version, isNewest),
  };
}
