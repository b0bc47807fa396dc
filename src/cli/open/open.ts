/**
 * `walnut open`: a data directory or a running server as a page in the browser of this machine,
 * until Ctrl-C. Changes nothing.
 *
 * Exit codes: 0 after Ctrl-C; 1 there is nothing to open, damage was found, or the command failed.
 */
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import type { ExplorerLocation } from "../../tools/explorer/dependencies.ts";
import { Explorer } from "../../tools/explorer/explorer.ts";
import { LiveCluster } from "../../tools/explorer/live/live-cluster.ts";
import type { IssuedCertificate } from "../../tools/explorer/live/users.ts";
import { serveExplorer } from "../../tools/explorer/server.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { ClusterDir } from "../cluster-dir/cluster-dir.ts";
import { issuedBy, userOf } from "../cluster-dir/issued.ts";
import { maybeAdministratorDir } from "../cluster-dir/layout.ts";
import { cleanEnvironment } from "../environment.ts";
import { databaseOf, maybeDatabaseOf, maybePartText } from "../../tools/inspect/source-parts.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import {
  type BackupFlags,
  identityFileOf,
  maybeSourceAt,
  sourceOrEndpoint,
} from "../sources/source.ts";
import { checkBackupFlags, withLog } from "../sources/sources.ts";
import { globalsOf, parseEndpoints } from "../connection/client-flags.ts";
import { LOCAL_TIME } from "../print/local-time.ts";
import { note, print, shownKey, withNoteListener } from "../print/print.ts";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.ts";
import type { OwnContext } from "../command-line/command.ts";
import { verdictParts } from "../doctor/directory-report.ts";
import { PageWarnings } from "./page-warnings.ts";
import { printedConnectionOf } from "./printed-connection.ts";
import { backupFlagsToRepeat, maybeFetchBackup } from "./timeline-backup.ts";
import { noteUnapplied } from "../sources/scope-notes.ts";

const EXIT_FAILED = 1;

interface OpenFlags extends BackupFlags {
  readonly endpoints?: string;
  readonly clusterDir?: string;
  readonly walDir?: string;
  readonly port: number;
  readonly browser: boolean;
}

type OpenPlatform = ReadingPlatform & { readonly warnings: PageWarnings };

/** What is opened, and what the command does for it beside serving the page. */
interface Opened {
  readonly place: ExplorerLocation;
  /** Prints the notes on the present state of the files. */
  readonly noteState?: () => Promise<void>;
  readonly live?: LiveCluster;
  readonly closeLive?: () => void;
}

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
  if (source.kind === "backup") {
    return withLog(
      platform,
      source,
      flags,
      { kind: "newest", log: "uncompacted" },
      async ({ folder, timeline, hasGap }) => {
        // Checking them here would download the whole retention.
        note(
          `older snapshots and log objects were not read: \`walnut archive verify ${shellWord(source.given)}\` checks them for damage`,
        );
        const backupFlags = backupFlagsToRepeat(flags, identityFileOf(flags), timeline!);
        const place = { path: folder!, name: source.given, connection, backupFlags };
        const code = await serve(platform, { place }, flags);
        return hasGap ? EXIT_FAILED : code;
      },
    );
  }
  if (source.kind !== "server") {
    if (source.kind === "archive" && (await maybeDatabaseOf(platform.disk, source)) !== undefined) {
      note(
        `${source.given} is an archive: the page lists the keys of its newest snapshot, with their versions up to the end of its log`,
      );
    }
    // The page would show the keys of the database beside that file.
    if (maybePartText(source) !== undefined) await databaseOf(platform.disk, source);
    const separateLog = await maybeSourceAt(platform.disk, flags.walDir);
    const noteState = (): Promise<void> => noteUnapplied(platform.disk, source, note, separateLog);
    const walDir = flags.walDir === undefined ? undefined : resolve(flags.walDir);
    return serve(platform, { place: { path: source.path, walDir, connection }, noteState }, flags);
  }
  const endpoints = parseEndpoints(flags.endpoints ?? source.given);
  const { client } = await globalsOf({ ...flags, endpoints: undefined });
  const clusterDir = maybeAdministratorDir(flags.clusterDir, cleanEnvironment());
  // A server that does not answer is reported here, not on the page.
  const live = await LiveCluster.open({
    client: { ...client, endpoints },
    connection,
    wording: { key: shownKey },
    issued: clusterDir === undefined ? undefined : () => issuedIn(new ClusterDir(clusterDir)),
    onBug: reportBug,
  });
  const ending = new AbortController();
  const close = (): void => {
    ending.abort();
    live.close();
  };
  try {
    const fetchBackup = maybeFetchBackup(platform, flags, { ...client, endpoints }, ending.signal);
    // The place has getters, which follow the members that answer.
    const place = Object.assign(live.place, { fetchBackup });
    return await serve(platform, { place, live, closeLive: close }, flags);
  } finally {
    close();
  }
}

/** @throws ClusterDirError */
function issuedIn(folder: ClusterDir): IssuedCertificate[] {
  return issuedBy(folder).map(({ serial, subject, state, issuedAt, notAfter }) => ({
    user: userOf(subject) ?? subject,
    serial: escapeLine(serial),
    state,
    issuedAt: Date.parse(issuedAt) || null,
    expiresAt: Date.parse(notAfter) || null,
  }));
}

/** Serves the page until the process is interrupted. */
async function serve(
  platform: OpenPlatform,
  { place, noteState, live, closeLive }: Opened,
  { port, browser }: OpenFlags,
): Promise<number> {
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
    const explorer = await Explorer.open({ ...platform, wording, onReload }, place, scratch);
    const server = await serveExplorer(explorer, port, reportBug, live).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code !== "EADDRINUSE" && error.code !== "EACCES") throw error;
        note(`port ${port} cannot be used (${error.code}): choose another --port`);
        return undefined;
      },
    );
    if (server === undefined) return EXIT_FAILED;
    const interrupted = new Promise(
      (done) => void process.once("SIGINT", done).once("SIGTERM", done),
    );
    print(server.url, "Open this address in a browser on this machine. Ctrl-C ends it.");
    if (browser) openBrowser(server.ticketUrl);
    await interrupted;
    await server.close();
    closeLive?.(); // ends a copy from a member or a store that hangs
    await explorer.close();
    return 0;
  });
}

function reportBug(error: unknown): void {
  note(error instanceof Error ? (error.stack ?? error.message) : String(error));
}

const OPENERS: Partial<Record<NodeJS.Platform, string>> = { darwin: "open", win32: "explorer.exe" };

/** The address is already printed, so a failure needs only a word. */
function openBrowser(url: string): void {
  const command = OPENERS[process.platform] ?? "xdg-open";
  const child = spawn(command, [url], { stdio: "ignore", detached: true });
  child.once("error", () => note(`${command} is missing: open the address yourself`));
  child.unref();
}
