/**
 * `walnut export`: keys and values of a database, as JSON lines, YAML documents or a map. Exit
 * codes: 0; 1 when the command failed.
 */
import type { Source } from "../../tools/inspect/source.ts";
import { openKeyValues } from "../../tools/database-view/open.ts";
import type { KeyValueSource } from "../../tools/database-view/key-value-source.ts";
import { jsonLine, yamlDocument } from "../../tools/kubernetes/export-pair.ts";
import { Omissions } from "../../tools/kubernetes/omissions.ts";
import { isOutputFile, isOutputLost } from "../output.ts";
import { databaseLocation, sourceOrEndpoint } from "../sources/source.ts";
import { checkDatabaseFlags, type DatabaseFlags, withDatabase } from "../sources/sources.ts";
import { clientsOf } from "../connection/client-flags.ts";
import { note, writeSlowly, shownKey } from "../print/print.ts";
import { openBar, withBar } from "../print/progress.ts";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.ts";
import type { OwnContext } from "../command-line/command.ts";
import { DatabaseFile } from "../../tools/database-view/database-file.ts";
import { ServerKeyValues } from "../../tools/database-view/server-key-values.ts";
import { KeyMapWriter } from "./key-map.ts";

const EXIT_FAILED = 1;
/** Characters that are written at once. */
const WRITE_SIZE = 64 * 1024;

interface ExportFlags extends DatabaseFlags {
  readonly endpoints?: string;
  readonly prefix?: string;
  readonly revision?: number;
  readonly format: "jsonl" | "yaml" | "yaml-map" | "json-map";
  readonly raw: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

export function exportKeys(
  { platform, reject }: OwnContext,
  [path]: [string?],
  flags: ExportFlags,
): Promise<number> {
  if (flags.json && flags.format !== "jsonl") {
    reject(`give either --json or --format=${flags.format}, not both`);
  }
  if (flags.raw && flags.format === "yaml") {
    reject("--format=yaml decodes values: use --format=yaml-map for --raw");
  }
  return withDamageNotes(platform, EXIT_FAILED, async (reading) => {
    const named = await sourceOrEndpoint(reading.disk, path, flags.endpoints);
    checkDatabaseFlags([named], flags);
    return withDatabase(reading, named, flags, (source) => exportSource(reading, source, flags));
  });
}

async function exportSource(
  platform: ReadingPlatform,
  named: Source,
  flags: ExportFlags,
): Promise<number> {
  const clients =
    named.kind === "server" ? await clientsOf({ ...flags, endpoints: undefined }) : undefined;
  const place = await databaseLocation(platform.disk, named, note, clients);
  const options = {
    ...(flags.prefix === undefined ? {} : { prefix: Buffer.from(flags.prefix) }),
    ...(flags.revision === undefined ? {} : { revision: flags.revision }),
  };
  try {
    const source = await withBar("Copying", (show) =>
      openKeyValues(platform, place, options, show),
    );
    try {
      await writePairs(source, options, flags);
      if (source instanceof DatabaseFile) {
        await platform.checkFile({ path: source.name }, source.asDisk);
      }
    } finally {
      await source.close();
    }
  } finally {
    clients?.close();
  }
  return 0;
}

async function writePairs(
  source: KeyValueSource,
  options: Parameters<KeyValueSource["keyValues"]>[0],
  { format, raw, showSecrets }: ExportFlags,
): Promise<void> {
  const omissions = new Omissions(shownKey);
  const shown = { showSecrets, raw, omissions };
  const isMap = format === "yaml-map" || format === "json-map";
  const map = isMap
    ? new KeyMapWriter(format === "yaml-map" ? "yaml" : "json", showSecrets, omissions)
    : undefined;
  // A file reports its progress only until its keys are sorted, and a server until the end.
  // Output that may reach the terminal takes the place of the bar.
  const keepsBar = source instanceof ServerKeyValues && isOutputFile();
  let bar = openBar("Reading");
  let text = "";
  try {
    for await (const pairs of source.keyValues(options, (done, total) => bar?.show(done, total))) {
      if (!keepsBar) {
        bar?.close();
        bar = undefined;
      }
      for (const pair of pairs) {
        if (map !== undefined) text += map.entry(pair);
        else {
          text +=
            format === "yaml"
              ? yamlDocument(shownKey(pair.key), pair, shown)
              : `${jsonLine(pair, shown)}\n`;
        }
        if (text.length < WRITE_SIZE) continue;
        await writeSlowly(text);
        if (isOutputLost()) return;
        text = "";
      }
    }
    await writeSlowly(text + (map?.end() ?? ""));
  } finally {
    bar?.close();
    // Also after an error: a part has been written.
    for (const omission of [...omissions.notes(), ...(map?.notes() ?? [])]) note(omission);
  }
}
