/**
 * The command `sizes`, which shows what fills a database, and what to do about it. The database is
 * a file, or a snapshot that is downloaded from a member or a backup. `readers/database/` measures
 * it, and decides on the advice.
 *
 * The exit code is 0, or 1 if the command has failed.
 */
import { readQuotas } from "../../../readers/cluster/probe/read-quotas.ts";
import type { Source } from "../../../readers/source/source.ts";
import { shellWord } from "../../../base/display/shell-word.ts";
import { dataDirOfDb } from "../../../storage/data-directory/layout.ts";
import { openDatabase } from "../../../readers/database/open.ts";
import { adviseOnSizes } from "../size-advice.ts";
import { measureSizes } from "../sizes.ts";
import { type BackupFlags, checkBackupFlags } from "../../../cli/sources/backup-flags.ts";
import { databaseLocation, sourceOrEndpoint } from "../../../cli/sources/source.ts";
import { withDatabase } from "../../../cli/sources/local-source.ts";
import { clientsOf, flagsToRepeat } from "../../../cli/connection/client-flags.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import { note, print } from "../../../cli/print/print.ts";
import { withBar } from "../../../cli/print/progress.ts";
import { withDamageNotes, type ReadingPlatform } from "../../../cli/sources/damage-notes.ts";
import type { OwnContext } from "../../../cli/command/command.ts";
import { JSON_LIMITS, jsonLines } from "./sizes-json.ts";
import { TEXT_LIMITS, textLines } from "./sizes-text.ts";

const EXIT_FAILED = 1;

interface SizesFlags extends BackupFlags {
  readonly endpoints?: string;
  readonly prefix?: string;
  readonly depth?: number;
  readonly json: boolean;
}

export function sizes(
  { platform }: OwnContext,
  [path]: [string?],
  flags: SizesFlags,
): Promise<number> {
  return withDamageNotes(platform, EXIT_FAILED, async (reading) => {
    const source = await sourceOrEndpoint(reading.disk, path, flags.endpoints);
    checkBackupFlags([source], flags);
    return withDatabase(reading, source, flags, (database) => printSizes(reading, database, flags));
  });
}

/** Measures one database, prints the result, and returns the exit code. */
async function printSizes(
  platform: ReadingPlatform,
  source: Source,
  flags: SizesFlags,
): Promise<number> {
  const clients =
    source.kind === "server" ? await clientsOf({ ...flags, endpoints: undefined }) : undefined;
  const location = await databaseLocation(platform.disk, source, note, clients);
  try {
    const database = await withBar("Copying", (show) => openDatabase(platform, location, show));
    try {
      // 1. Measure the file, and note any damage in it.
      const { prefix, depth, json } = flags;
      const options = {
        ...(json ? JSON_LIMITS : TEXT_LIMITS),
        ...(prefix === undefined ? {} : { prefix: Buffer.from(prefix) }),
        ...(depth === undefined ? {} : { depth }),
      };
      const report = await withBar("Reading", (onProgress) =>
        measureSizes(database, { ...options, onProgress }),
      );
      await platform.checkFile({ path: database.name }, database.asDisk);

      // 2. Decide on the advice. Its commands name the running member, or the data directory of a
      //    stopped member.
      const isStoppedMember = dataDirOfDb(database.name) !== undefined && !database.isInUse;
      const advice = adviseOnSizes(report, {
        endpointFlag: source.kind === "server" ? connectionFlags(database.name, flags) : "",
        stoppedPath: isStoppedMember ? source.given : undefined,
      });

      // 3. Ask a running member for its prefix quotas.
      const quotaPage =
        clients === undefined ? undefined : await readQuotas(database.name, clients.options);
      if (quotaPage?.isCounting === true) {
        note(
          "The member is still counting its keys, so the reported use of its quotas is too low.",
        );
      }

      const result = { name: database.name, report, advice, quotas: quotaPage?.quotas ?? [] };
      const lines = json ? jsonLines(result) : textLines(result);
      print(...lines);
    } finally {
      await database.close();
    }
  } finally {
    clients?.close();
  }
  return 0;
}

/** Returns the flags with which the advised commands reach the member at this URL. */
function connectionFlags(member: string, flags: SizesFlags): string {
  // The advised commands inherit ETCDCTL_ENDPOINTS, and reject `--endpoints` beside it.
  const inherited = cleanEnvironment()["ETCDCTL_ENDPOINTS"];
  const isInherited =
    flags.clusterDir === undefined && inherited?.split(",").includes(member) === true;
  const flagValues = Object.entries({
    ...(isInherited ? {} : { endpoints: member }),
    ...flagsToRepeat({ ...flags }),
  });
  return flagValues.map(([name, value]) => `--${name}=${shellWord(value)}`).join(" ");
}
