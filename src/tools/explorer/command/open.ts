/**
 * The command `open`, which shows a data directory, a snapshot, a backup or a running cluster as a
 * page in this machine's browser, until Ctrl-C. It changes nothing. `tools/explorer/` has the page
 * and its server. This file prepares the source, and runs that server.
 *
 * The exit code is 0 after Ctrl-C. It is 1 if there is nothing to open, if damage was found, or if
 * the command has failed.
 */
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import type { ExplorerLocation } from "../dependencies.ts";
import type { Connection } from "../../../readers/cluster/command-lines.ts";
import { Explorer } from "../explorer.ts";
import { LiveCluster } from "../live/live-cluster.ts";
import type { IssuedCertificate } from "../live/users/users.ts";
import { serveExplorer } from "../server.ts";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { shellWord } from "../../../base/display/shell-word.ts";
import { ClusterDir } from "../../../config/cluster-dir/cluster-dir.ts";
import { issuedBy, userOf } from "../../../config/cluster-dir/issued.ts";
import { maybeAdministratorDir } from "../../../config/cluster-dir/layout.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import type { RemoteLog } from "../../../readers/remote/remote-log.ts";
import type { Source } from "../../../readers/source/source.ts";
import {
  databaseOf,
  maybeDatabaseOf,
  maybePartText,
} from "../../../readers/source/source-parts.ts";
import { withTemporaryDirectory } from "../../../cli/process/temporary-directories.ts";
import {
  type BackupFlags,
  identityFileOf,
  checkBackupFlags,
} from "../../../cli/sources/backup-flags.ts";
import { maybeSourceAt, sourceOrEndpoint } from "../../../cli/sources/source.ts";
import { openRunningLog, type RunningLogOptions } from "../../../cli/sources/running-log.ts";
import { withLog } from "../../../cli/sources/local-source.ts";
import { clientsOf, parseEndpoints } from "../../../cli/connection/client-flags.ts";
import { LOCAL_TIME } from "../../../cli/print/local-time.ts";
import { note, print, shownKey, withNoteListener } from "../../../cli/print/print.ts";
import { withDamageNotes, type ReadingPlatform } from "../../../cli/sources/damage-notes.ts";
import type { OwnContext } from "../../../cli/command/command.ts";
import { verdictParts } from "../../doctor/command/directory-report.ts";
import { PageWarnings } from "./page-warnings.ts";
import { printedConnectionOf } from "./printed-connection.ts";
import { backupFlagsToRepeat, maybeFetchBackup } from "./timeline-backup.ts";
import { noteUnapplied } from "../../../cli/sources/scope-notes.ts";

const EXIT_FAILED = 1;

interface OpenFlags extends BackupFlags {
  readonly endpoints?: string;
  readonly clusterDir?: string;
  readonly walDir?: string;
  readonly port: number;
  /** Whether to start a browser with the page. */
  readonly browser: boolean;
}

/** The platform of a command that reads files, with the warnings that the page shows. */
type OpenPlatform = ReadingPlatform & { readonly warnings: PageWarnings };

/** A source that is ready to be served. */
interface OpenedSource {
  readonly location: ExplorerLocation;
  /** Prints the notes on the present state of the files. It runs at the start and at each reload. */
  readonly noteState?: () => Promise<void>;
  /** Keeps the views current. Only a running cluster has it. */
  readonly live?: LiveCluster;
  /** Ends all requests to that cluster and its backup. */
  readonly closeLive?: () => void;
}

/**
 * Runs the command, and returns its exit code. Each note on the terminal also becomes a warning on
 * the page.
 */
export function open(
  { platform }: OwnContext,
  [path]: [string?],
  flags: OpenFlags,
): Promise<number> {
  const warnings = new PageWarnings();
  return withNoteListener(
    (text) => warnings.add(text),
    () =>
      withDamageNotes(platform, EXIT_FAILED, (reading) =>
        openSource({ ...reading, warnings }, path, flags),
      ),
  );
}

async function openSource(
  platform: OpenPlatform,
  path: string | undefined,
  flags: OpenFlags,
): Promise<number> {
  const source = await sourceOrEndpoint(platform.disk, path, flags.endpoints);
  checkBackupFlags([source], flags);
  const connection = printedConnectionOf({ ...flags });
  if (source.kind === "backup") return openBackup(platform, source, connection, flags);
  if (source.kind === "server") return openCluster(platform, source, connection, flags);
  return openFiles(platform, source, connection, flags);
}

/** Downloads the newest state of a backup, with the log that is not compacted, and serves that copy. */
function openBackup(
  platform: OpenPlatform,
  source: Extract<Source, { kind: "backup" }>,
  connection: Connection,
  flags: OpenFlags,
): Promise<number> {
  const need = { kind: "newest", log: "uncompacted" } as const;
  return withLog(platform, source, flags, need, async ({ directory, timeline, hasGap }) => {
    // Checking the older objects here would download everything that the backup retains.
    note(
      `older snapshots and log objects were not read: \`walnut archive verify ${shellWord(source.given)}\` checks them for damage`,
    );
    const backupFlags = backupFlagsToRepeat(flags, identityFileOf(flags), timeline!);
    const location = { path: directory!, name: source.given, connection, backupFlags };
    const exitCode = await serve(platform, { location }, flags);
    return hasGap ? EXIT_FAILED : exitCode;
  });
}

/** Serves a source on this machine, such as a data directory, a snapshot or an archive. */
async function openFiles(
  platform: OpenPlatform,
  source: Exclude<Source, { kind: "backup" | "server" }>,
  connection: Connection,
  flags: OpenFlags,
): Promise<number> {
  const { disk } = platform;
  if (source.kind === "archive" && (await maybeDatabaseOf(disk, source)) !== undefined) {
    note(
      `${source.given} is an archive: the page lists the keys of its newest snapshot, with their versions up to the end of its log`,
    );
  }
  // If the user has named one file of a data directory, the page would show the keys of the
  // database beside that file. `databaseOf` rejects such a source.
  if (maybePartText(source) !== undefined) await databaseOf(disk, source);

  const separateLog = await maybeSourceAt(disk, flags.walDir);
  const noteState = (): Promise<void> => noteUnapplied(disk, source, note, separateLog);
  const walDir = flags.walDir === undefined ? undefined : resolve(flags.walDir);
  return serve(platform, { location: { path: source.path, walDir, connection }, noteState }, flags);
}

/** Connects to a running cluster, and serves views that follow its changes. */
async function openCluster(
  platform: OpenPlatform,
  source: Extract<Source, { kind: "server" }>,
  connection: Connection,
  flags: OpenFlags,
): Promise<number> {
  const endpoints = parseEndpoints(flags.endpoints ?? source.given);
  const clients = await clientsOf({ ...flags, endpoints: undefined });
  const client = clients.options;
  const clusterDir = maybeAdministratorDir(flags.clusterDir, cleanEnvironment());

  const openMemberLog = (options: RunningLogOptions): Promise<RemoteLog> => {
    // The members that the user has named may be down by now, while the page has found another.
    const urls = new Set([live.location.endpoint, ...endpoints]);
    return openRunningLog(platform, [...urls].join(","), clients, options);
  };

  // This connects before the page is served, so a server that does not respond is reported on the
  // terminal.
  const live: LiveCluster = await LiveCluster.open({
    client: { ...client, endpoints },
    connection,
    wording: { key: shownKey },
    issued: clusterDir === undefined ? undefined : () => issuedIn(new ClusterDir(clusterDir)),
    logAccess: { platform, time: LOCAL_TIME, openLog: () => openMemberLog({}) },
    onBug: reportBug,
  });
  const closing = new AbortController();
  const closeLive = (): void => {
    closing.abort();
    live.close();
    clients.close();
  };

  try {
    const fetchBackup = maybeFetchBackup(platform, flags, { ...client, endpoints }, closing.signal);
    const openLog = (): Promise<RemoteLog> => openMemberLog({ keepsCopies: true });
    // The location has getters, which follow the members that respond. A spread would freeze their
    // values.
    const location = Object.assign(live.location, { openLog, fetchBackup });
    return await serve(platform, { location, live, closeLive }, flags);
  } finally {
    closeLive();
  }
}

/**
 * Lists the certificates that a cluster directory has issued, in the form that the page shows.
 *
 * @throws ClusterDirError
 */
function issuedIn(clusterDir: ClusterDir): IssuedCertificate[] {
  return issuedBy(clusterDir).map(({ serial, subject, state, issuedAt, notAfter }) => ({
    user: userOf(subject) ?? subject,
    serial: escapeLine(serial),
    state,
    issuedAt: Date.parse(issuedAt) || null,
    expiresAt: Date.parse(notAfter) || null,
  }));
}

/** Serves the page until the process is interrupted, and returns the exit code. */
async function serve(
  platform: OpenPlatform,
  { location, noteState, live, closeLive }: OpenedSource,
  { port, browser }: OpenFlags,
): Promise<number> {
  // The warnings so far are about the source itself, and stay. Later warnings are about the state
  // of its files, and a reload replaces them.
  const { warnings } = platform;
  warnings.keepAll();
  await noteState?.();
  const onReload = async (): Promise<void> => {
    warnings.clear();
    platform.forgetChecks();
    await noteState?.();
  };

  return withTemporaryDirectory(async (scratch) => {
    const wording = { time: LOCAL_TIME, key: shownKey, verdict: verdictParts };
    const explorer = await Explorer.open({ ...platform, wording, onReload }, location, scratch);
    const server = await serveExplorer(explorer, port, reportBug, live).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code !== "EADDRINUSE" && error.code !== "EACCES") throw error;
        note(`port ${port} cannot be used (${error.code}): choose another --port`);
        return undefined;
      },
    );
    if (server === undefined) return EXIT_FAILED;

    const interrupted = new Promise((onSignal) => {
      process.once("SIGINT", onSignal);
      process.once("SIGTERM", onSignal);
    });
    print(server.url, "Open this address in a browser on this machine. Ctrl-C ends it.");
    if (browser) openBrowser(server.ticketUrl);
    await interrupted;

    await server.close();
    // A download from a member or from the backup may hang, and would delay the explorer's close.
    closeLive?.();
    await explorer.close();
    return 0;
  });
}

/** Prints an unexpected error with its stack. The command keeps running. */
function reportBug(error: unknown): void {
  note(error instanceof Error ? (error.stack ?? error.message) : String(error));
}

/** The programs that open a URL in the user's browser. Other systems have `xdg-open`. */
const OPENERS: Partial<Record<NodeJS.Platform, string>> = { darwin: "open", win32: "explorer.exe" };

/** Starts a browser. The address is already printed, so a failure only gets a note. */
function openBrowser(url: string): void {
  const command = OPENERS[process.platform] ?? "xdg-open";
  const child = spawn(command, [url], { stdio: "ignore", detached: true });
  child.once("error", () => note(`${command} is missing: open the address yourself`));
  child.unref();
}
