/**
 * `walnut open`: a data directory or a running server as a page in the browser of this machine, until Ctrl-C. Changes nothing.
 *
 * Exit codes: 0 after Ctrl-C; 1 there is nothing to open, or the command failed.
 */
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import type { ExplorerLocation, LiveCluster } from "../../tools/explorer/index.js";
import { maybeDatabaseOf } from "../../tools/inspect/source-parts.js";
import { withTemporaryFolder } from "../temporary-folders.js";
import { addBackupFlags, type BackupFlags } from "../sources/backup-flags.js";
import { checkBackupFlags, withLog } from "../sources/sources.js";
import { addClientFlags, globalsOf, withClientErrors } from "../connection/client-flags.js";
import { LOCAL_TIME } from "../print/local-time.js";
import { addCommand, type OfflineContext } from "../command-line/offline-command.js";
import { note, print } from "../print/print.js";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.js";
import { shownKey } from "../print/shown-key.js";
import { SOURCE_HELP, sourceOrEndpoint } from "../sources/source.js";

const EXIT_FAILED = 1;
const PORT_MAX = 65_535;

interface OpenFlags extends BackupFlags {
  readonly endpoints?: string;
  readonly walDir?: string;
  readonly port: number;
  readonly browser: boolean;
}

/** Adds `open`. */
export function registerOpen(program: Command, { platform, exit }: OfflineContext): void {
  const command = addCommand(program, "open")
    .argument("[path]", SOURCE_HELP.any)
    .option("--endpoints <url>", "open this running server instead")
    .option("--wal-dir <dir>", "the separate directory of the write-ahead log, if the server has one")
    .option("--port <port>", "port of 127.0.0.1 to listen on; 0 for any free one", parsePort, 0)
    .option("--browser", "open the page in the default browser", false);
  addClientFlags(addBackupFlags(command)).action(async (path: string | undefined, flags: OpenFlags) => {
    exit(
      await withClientErrors(EXIT_FAILED, () =>
        withDamageNotes(platform, EXIT_FAILED, (reading) => open(reading, path, flags)),
      ),
    );
  });
}

function parsePort(text: string): number {
  const port = Number(text);
  if (!/^\d+$/.test(text) || port > PORT_MAX) throw new InvalidArgumentError(`It must be a number up to ${PORT_MAX}.`);
  return port;
}

async function open(platform: ReadingPlatform, path: string | undefined, flags: OpenFlags): Promise<number> {
  const source = await sourceOrEndpoint(platform.disk, path, flags.endpoints);
  checkBackupFlags([source], flags);
  if (source.kind === "backup") {
    return withLog(platform, source, flags, { kind: "newest", log: "uncompacted" }, ({ folder }) =>
      serve(platform, { path: folder!, name: source.given }, flags),
    );
  }
  if (source.kind !== "server") {
    if (source.kind === "archive" && (await maybeDatabaseOf(platform.disk, source)) !== undefined) {
      note(
        `${source.given} is an archive: the page lists the keys of its newest snapshot, with their versions up to the end of its log`,
      );
    }
    const walDir = flags.walDir === undefined ? undefined : resolve(flags.walDir);
    return serve(platform, { path: source.path, walDir }, flags);
  }
  const [{ LiveCluster }, { connectionOf, parseEndpoints }] = await Promise.all([
    import("../../tools/explorer/index.js"),
    import("../connection/all-members.js"),
  ]);
  const endpoints = parseEndpoints(flags.endpoints ?? source.given);
  const { client } = await globalsOf({ ...flags, endpoints: undefined });
  // A server that does not answer is reported here, not on the page.
  const live = await LiveCluster.open({
    client: { ...client, endpoints },
    connection: connectionOf({ ...flags }),
    wording: { key: shownKey },
    onBug: reportBug,
  });
  try {
    return await serve(platform, live.place, flags, live);
  } finally {
    live.close();
  }
}

/** Serves the page until the process is interrupted. */
async function serve(
  platform: ReadingPlatform,
  place: ExplorerLocation,
  { port, browser }: OpenFlags,
  live?: LiveCluster,
): Promise<number> {
  const { Explorer, serveExplorer } = await import("../../tools/explorer/index.js");
  const { verdictParts } = await import("../doctor/directory-report.js");
  return withTemporaryFolder(async (scratch) => {
    const wording = { time: LOCAL_TIME, key: shownKey, verdict: verdictParts };
    const explorer = await Explorer.open({ ...platform, wording }, place, scratch);
    const server = await serveExplorer(explorer, port, reportBug, live).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EADDRINUSE" && error.code !== "EACCES") throw error;
      note(`port ${port} cannot be used (${error.code}): choose another --port`);
      return undefined;
    });
    if (server === undefined) return EXIT_FAILED;
    const interrupted = new Promise((done) => void process.once("SIGINT", done).once("SIGTERM", done));
    print(server.url, "Open this address in a browser on this machine. Ctrl-C ends it.");
    if (browser) openBrowser(server.url);
    await interrupted;
    await server.close();
    live?.close(); // ends a copy from a member that hangs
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
