/**
 * `walnut sizes`: what fills a database, and what to do about it. Exit codes: 0; 1 when the command
 * failed.
 */
import { columnsTable } from "../../base/display/columns.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { quotaBytesText } from "../../base/display/human-bytes.ts";
import { type PrefixQuota, quotaShare } from "../../base/reports/quota-page.ts";
import { readQuotas } from "../../tools/doctor/cluster/gather/read-quotas.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { dataDirOfDb } from "../../storage/data-directory/layout.ts";
import { historyText } from "../../tools/database-view/database-file.ts";
import { FILE_PARTS } from "../../tools/database-view/file-parts.ts";
import type { KeyHistory } from "../../tools/database-view/key-sorter.ts";
import { openDatabase } from "../../tools/database-view/open.ts";
import type { PrefixPart } from "../../tools/database-view/prefix-sizes.ts";
import { type Advice, adviseOnSizes } from "../../tools/database-view/size-advice.ts";
import { measureSizes, type SizesReport } from "../../tools/database-view/sizes.ts";
import { gibibytes } from "../../base/units.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { type BackupFlags, databaseLocation, sourceOrEndpoint } from "../sources/source.ts";
import { checkBackupFlags, withDatabase } from "../sources/sources.ts";
import { clientsOf, flagsToRepeat } from "../connection/client-flags.ts";
import { cleanEnvironment } from "../environment.ts";
import { note, print, base64, shownKey } from "../print/print.ts";
import { withBar } from "../print/progress.ts";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.ts";
import type { OwnContext } from "../command-line/command.ts";

const EXIT_FAILED = 1;
/** Lines for prefixes and for keys, so that everything fits a screen; and for `--json`. */
const LINES = { partsMax: 12, keysMax: 3 };
const JSON_LINES = { partsMax: 200, keysMax: 20 };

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
    const named = await sourceOrEndpoint(reading.disk, path, flags.endpoints);
    checkBackupFlags([named], flags);
    return withDatabase(reading, named, flags, (source) => printSizes(reading, source, flags));
  });
}

/** The flags with which the advised commands reach the member. */
function connectionFlags(member: string, flags: SizesFlags): string {
  // Those commands inherit ETCDCTL_ENDPOINTS, and reject the flag beside it.
  const inherited = cleanEnvironment()["ETCDCTL_ENDPOINTS"];
  const isInherited =
    flags.clusterDir === undefined && inherited?.split(",").includes(member) === true;
  const all = Object.entries({
    ...(isInherited ? {} : { endpoints: member }),
    ...flagsToRepeat({ ...flags }),
  });
  return all.map(([name, value]) => `--${name}=${shellWord(value)}`).join(" ");
}

async function printSizes(
  platform: ReadingPlatform,
  named: Source,
  flags: SizesFlags,
): Promise<number> {
  const clients =
    named.kind === "server" ? await clientsOf({ ...flags, endpoints: undefined }) : undefined;
  const place = await databaseLocation(platform.disk, named, note, clients);
  try {
    const database = await withBar("Copying", (show) => openDatabase(platform, place, show));
    try {
      const { prefix, depth, json } = flags;
      const options = {
        ...(json ? JSON_LINES : LINES),
        ...(prefix === undefined ? {} : { prefix: Buffer.from(prefix) }),
        ...(depth === undefined ? {} : { depth }),
      };
      const report = await withBar("Reading", (onProgress) =>
        measureSizes(database, { ...options, onProgress }),
      );
      await platform.checkFile({ path: database.name }, database.asDisk);
      const isDirectory = dataDirOfDb(database.name) !== undefined;
      const advice = adviseOnSizes(report, {
        endpointFlag: named.kind === "server" ? connectionFlags(database.name, flags) : "",
        stoppedPath: isDirectory && !database.isInUse ? named.given : undefined,
      });
      const page = clients && (await readQuotas(database.name, clients.options));
      if (page?.isCounting === true) {
        note("The member still counts its keys, so the use of its quotas is too low.");
      }
      print(...(json ? jsonLines : textLines)(database.name, report, advice, page?.quotas ?? []));
    } finally {
      await database.close();
    }
  } finally {
    clients?.close();
  }
  return 0;
}

// ---- text -----------------------------------------------------------------------------------------------------------

const ADVICE: Readonly<Record<Advice["reason"], (bytes: number) => string>> = {
  compact: (bytes) =>
    `Delete older versions (${humanBytes(bytes)}) while the server is running; their space becomes free pages:`,
  defragment: (bytes) => `Return free pages (${humanBytes(bytes)}) to the file system:`,
  quota: (bytes) =>
    `Above its quota, by default ${bytes / gibibytes(1)} GiB, a server rejects writes. Start it with a larger one:`,
  alarm: () => "Writes are rejected until the alarm is cleared, after the commands above:",
};

function textLines(
  name: string,
  report: SizesReport,
  advice: readonly Advice[],
  quotas: readonly PrefixQuota[],
): string[] {
  const { bytes, keys, versions, file, problems } = report;
  const lines = [
    `${name}: ${humanBytes(bytes)}`,
    `${count(keys, "key")}, ${count(versions, "version")}, ${historyText(report)}`,
    "",
    ...table(
      ["size", "share", "what"],
      FILE_PARTS.map(([part, what]) => [humanBytes(file[part]), share(file[part], bytes), what]),
      FILE_PARTS.map(([part]) => file[part] / bytes),
    ),
  ];
  const listed = report.prefixes.filter((part) => part.versions > 0);
  const listedBytes = listed.reduce((sum, part) => sum + bytesOf(part), 0);
  if (listed.length > 0) {
    const rows = listed.map((part) => [
      humanBytes(bytesOf(part)),
      share(bytesOf(part), listedBytes),
      humanBytes(part.liveBytes),
      humanBytes(part.historyBytes),
      String(part.keys),
      String(part.versions),
      describePart(part),
    ]);
    const headings = ["size", "share", "newest", "older", "keys", "versions", "prefix"];
    const shares = listed.map((part) => bytesOf(part) / listedBytes);
    lines.push("", ...table(headings, rows, shares));
  }
  lines.push(...quotaLines(quotas.slice(0, LINES.partsMax)));
  lines.push(
    ...keyLines("Most versions", report.mostVersions, ({ versions: number }) => String(number)),
  );
  lines.push(
    ...keyLines("Largest values", report.largestValues, ({ valueBytes }) => humanBytes(valueBytes)),
  );
  if (problems > 0) {
    lines.push(
      "",
      "The file is damaged, and the sizes may be too low: walnut db check shows where.",
    );
  }
  for (const { reason, bytes: freed, command } of advice) {
    lines.push("", ADVICE[reason](freed), `  ${command}`);
  }
  return lines;
}

function quotaLines(quotas: readonly PrefixQuota[]): string[] {
  if (quotas.length === 0) return [];
  const rows = quotas.map(({ prefix, usedBytes, limitBytes }) => [
    quotaBytesText(limitBytes, usedBytes),
    quotaBytesText(limitBytes),
    share(usedBytes, limitBytes),
    escapeLine(prefix),
  ]);
  const shares = quotas.map((quota) => Math.min(1, quotaShare(quota)));
  return ["", ...table(["used", "quota", "share", "prefix"], rows, shares)];
}

function describePart({ prefix, kind, prefixes }: PrefixPart): string {
  const name = prefix.length === 0 ? "" : shownKey(prefix);
  if (kind === "others") {
    return `${name}… (${count(prefixes, "smaller prefix", "smaller prefixes")})`;
  }
  if (kind === "directly") {
    return name === "" ? "(keys without /)" : `${name} (keys without another /)`;
  }
  return name === "" ? "(all keys)" : name;
}

function keyLines(
  title: string,
  keys: readonly KeyHistory[],
  figureOf: (key: KeyHistory) => string,
): string[] {
  if (keys.length === 0) return [];
  const rows = keys.map((each) => [figureOf(each), shownKey(each.key)]);
  return ["", title, ...columnsTable(rows, 1)];
}

/**
 * Numbers are right-aligned, the last column is text. On a terminal, a bar shows the share of each
 * row.
 */
function table(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
  shares: readonly number[],
): string[] {
  const last = headings.length - 1;
  const withBar = (cells: readonly string[], text: string): readonly string[] =>
    process.stdout.isTTY ? cells.toSpliced(last, 0, text.padEnd(BAR_CELLS)) : cells;
  return columnsTable(
    [withBar(headings, ""), ...rows.map((row, i) => withBar(row, bar(shares[i]!)))],
    last,
  );
}

const BAR_CELLS = 10;
/** A cell that is filled by eighths. */
const EIGHTHS = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];

function bar(part: number): string {
  const eighths = Math.round(Math.max(0, part) * BAR_CELLS * 8);
  return "█".repeat(Math.floor(eighths / 8)) + EIGHTHS[eighths % 8]!;
}

function share(part: number, whole: number): string {
  const percent = whole === 0 ? 0 : (part / whole) * 100;
  return percent > 0 && percent < 0.5 ? "<1 %" : `${Math.round(percent)} %`;
}

function count(number: number, one: string, many = `${one}s`): string {
  return `${number} ${number === 1 ? one : many}`;
}

const bytesOf = ({ liveBytes, historyBytes }: PrefixPart): number => liveBytes + historyBytes;

// ---- JSON -----------------------------------------------------------------------------------------------------------

function jsonLines(
  name: string,
  report: SizesReport,
  advice: readonly Advice[],
  quotas: readonly PrefixQuota[],
): string[] {
  const { bytes, file, revision, compactRevision, keys, versions, hasSpaceAlarm, problems } =
    report;
  const keyLine = (type: string) => (key: KeyHistory) => ({
    type,
    key: base64(key.key),
    versions: key.versions,
    bytes: key.totalBytes,
    valueBytes: key.valueBytes,
  });
  return [
    {
      type: "file",
      name,
      bytes,
      ...file,
      revision,
      compactRevision,
      keys,
      versions,
      hasSpaceAlarm,
      problems,
    },
    ...report.prefixes.map(({ prefix, ...part }) => ({
      type: "prefix",
      prefix: base64(prefix),
      ...part,
    })),
    ...quotas.map(({ prefix, ...use }) => ({
      type: "quota",
      prefix: base64(Buffer.from(prefix)),
      ...use,
    })),
    ...report.mostVersions.map(keyLine("mostVersions")),
    ...report.largestValues.map(keyLine("largestValue")),
    ...advice.map((line) => ({ type: "advice", ...line })),
  ].map((line) => JSON.stringify(line));
}
