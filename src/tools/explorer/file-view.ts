/**
 * Tells the web page of `walnut open` what the bytes of the database file are used for, and which
 * commands make the file smaller. The page requests this as the view `file`. The figures and the
 * advice are the same as in `walnut sizes`.
 */
import { type DatabaseFile, historyText } from "../../readers/database/database-file.ts";
import { FILE_PARTS } from "../sizes/file-parts.ts";
import { type Advice, adviseOnSizes } from "../sizes/size-advice.ts";
import { measureSizes } from "../sizes/sizes.ts";
import { commandLine, type Connection } from "../../readers/cluster/command-lines.ts";
import type { OnProgress } from "./dependencies.ts";
import type { KeyCatalog } from "./key-catalog.ts";
import type { CommandsView, FileView } from "./views.ts";

const ADVICE_TITLES: Readonly<Record<Advice["reason"], string>> = {
  compact: "Delete older versions while the server is running; their space becomes free pages",
  defragment: "Return the free pages of one member to the file system",
  quota: "Above its quota, a server rejects writes. Start it with a larger one",
  alarm: "Writes are rejected until the alarm is cleared, after the commands above",
};

/** What the advised commands act on. */
export interface AdviceTarget {
  /** How to reach the server, if a running server was opened. */
  readonly server: { readonly connection: Connection; readonly endpoint: string } | undefined;
  /** The path of the data directory, if the directory of a stopped member was opened. */
  readonly stoppedPath: string | undefined;
}

/**
 * Reads every page of the file. The keys come from `catalog`, which has them in order, so they are
 * not sorted again.
 */
export async function readFileView(
  database: DatabaseFile,
  catalog: KeyCatalog,
  { server, stoppedPath }: AdviceTarget,
  onProgress: OnProgress,
): Promise<FileView> {
  const report = await measureSizes(
    {
      revision: database.revision,
      compactRevision: database.compactRevision,
      isCompactionKnown: database.isCompactionKnown,
      hasSpaceAlarm: database.hasSpaceAlarm,
      pages: (onPages) => database.pages(onPages),
      histories: () => catalog.histories(),
    },
    {
      // This view shows neither prefixes nor keys.
      partsMax: 1,
      keysMax: 1,
      onProgress: (done, total) => onProgress("Reading the file", done, total),
    },
  );

  // The commands come without `--endpoints`. `adviceView` adds the flags of the connection.
  const allAdvice = adviseOnSizes(report, { endpointFlag: "", stoppedPath });
  return {
    bytes: report.bytes,
    history: historyText(report),
    parts: FILE_PARTS.map(([part, name]) => ({ name, bytes: report.file[part] })),
    advice: allAdvice.map((advice) => adviceView(advice, server, report.revision)),
  };
}

/** Aims the command at the server if that is known. Otherwise the title tells the user to do so. */
function adviceView(
  { reason, command }: Advice,
  server: AdviceTarget["server"],
  revision: number,
): CommandsView {
  const title = ADVICE_TITLES[reason];
  const loses =
    reason === "compact" ? `the older versions of all keys, up to revision ${revision}` : null;

  // Two kinds of advice call no server: `walnut defrag --data-dir=…` works on the files, and the
  // advice on the quota is only a flag for the server.
  const callsServer = /^walnut (?!.* --data-dir=)/.test(command);
  if (!callsServer) return { title, loses, commands: [command] };

  if (server === undefined) {
    const hint = "Add the `--endpoints` of that server: the default is the one on this machine";
    return { title: `${title}. ${hint}`, loses, commands: [command] };
  }

  const words = command.split(" ").slice(1);
  return { title, loses, commands: [commandLine(server.connection, words, [server.endpoint])] };
}
