/**
 * `walnut export` prints the keys and values of a database, a backup or a running server, as JSON
 * lines, YAML documents or a map. It exits with 1 if it fails, and otherwise with 0.
 */
import { DatabaseFile } from "../../../../readers/database/database-file.ts";
import type { KeyValueSource } from "../../../../readers/database/key-value-source.ts";
import { type DatabaseLocation, openKeyValues } from "../../../../readers/database/open.ts";
import { ServerKeyValues } from "../../../../readers/database/server-key-values.ts";
import {
  type ExportedKeyValue,
  jsonLine,
  yamlDocument,
} from "../../../../readers/kubernetes/export-formats.ts";
import { Omissions } from "../../../../readers/kubernetes/omissions.ts";
import type { OwnContext } from "../../../../cli/command/command.ts";
import { clientsOf } from "../../../../cli/connection/client-flags.ts";
import { isOutputFile, isOutputLost } from "../../../../cli/io/output.ts";
import { note, writeSlowly, shownKey } from "../../../../cli/print/print.ts";
import { openBar, withBar } from "../../../../cli/print/progress.ts";
import { withDamageNotes, type ReadingPlatform } from "../../../../cli/sources/damage-notes.ts";
import { sourceOrEndpoint } from "../../../../cli/sources/source.ts";
import { checkDatabaseFlags, type DatabaseFlags } from "../../../../cli/sources/backup-flags.ts";
import { withKeyLocation } from "../../../../cli/sources/key-location.ts";
import { KeyMapWriter } from "./key-map.ts";

const EXIT_FAILED = 1;

/** The output is written whenever this many characters have been collected. */
const WRITE_CHARACTERS = 64 * 1024;

interface ExportFlags extends DatabaseFlags {
  readonly endpoints?: string;
  readonly prefix?: string;
  readonly revision?: number;
  readonly format: "jsonl" | "yaml" | "yaml-map" | "json-map";
  readonly raw: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** Produces the text of one output format. */
interface FormatWriter {
  /** Returns the text for a key, with any line ends. */
  entry(keyValue: ExportedKeyValue): string;
  /** Returns the text that follows the last key. */
  end(): string;
  /** Returns notes on the keys that this format has left out. */
  notes(): string[];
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
    const clients =
      named.kind === "server" ? await clientsOf({ ...flags, endpoints: undefined }) : undefined;
    try {
      await withKeyLocation(reading, named, flags, clients, (location) =>
        exportLocation(reading, location, flags),
      );
      return 0;
    } finally {
      clients?.close();
    }
  });
}

async function exportLocation(
  platform: ReadingPlatform,
  location: DatabaseLocation,
  flags: ExportFlags,
): Promise<void> {
  const options = {
    ...(flags.prefix === undefined ? {} : { prefix: Buffer.from(flags.prefix) }),
    ...(flags.revision === undefined ? {} : { revision: flags.revision }),
  };
  const source = await withBar("Copying", (show) =>
    openKeyValues(platform, location, options, show),
  );
  try {
    await printKeyValues(source, options, flags);
    if (source instanceof DatabaseFile) {
      await platform.checkFile({ path: source.name }, source.asDisk);
    }
  } finally {
    await source.close();
  }
}

/** Prints the key-values, and then notes on whatever the output lacks. */
async function printKeyValues(
  source: KeyValueSource,
  options: Parameters<KeyValueSource["keyValues"]>[0],
  flags: ExportFlags,
): Promise<void> {
  const omissions = new Omissions(shownKey);
  const writer = formatWriterFor(flags, omissions);

  // A file reports progress only until its keys are sorted, while a server reports it until the
  // end. But output that may reach the terminal must not be mixed with the bar.
  const keepsBar = source instanceof ServerKeyValues && isOutputFile();
  let bar = openBar("Reading");
  let text = "";
  try {
    for await (const batch of source.keyValues(options, (done, total) => bar?.show(done, total))) {
      if (!keepsBar) {
        bar?.close();
        bar = undefined;
      }
      for (const keyValue of batch) {
        text += writer.entry(keyValue);
        if (text.length < WRITE_CHARACTERS) continue;
        await writeSlowly(text);
        if (isOutputLost()) return;
        text = "";
      }
    }
    await writeSlowly(text + writer.end());
  } finally {
    bar?.close();
    // The notes are also printed after an error, because a part of the export has been written.
    for (const omission of [...omissions.notes(), ...writer.notes()]) note(omission);
  }
}

function formatWriterFor(
  { format, raw, showSecrets }: ExportFlags,
  omissions: Omissions,
): FormatWriter {
  const options = { showSecrets, raw, omissions };
  switch (format) {
    case "yaml-map":
      return new KeyMapWriter("yaml", showSecrets, omissions);
    case "json-map":
      return new KeyMapWriter("json", showSecrets, omissions);
    case "yaml":
      return streamWriter((keyValue) => yamlDocument(shownKey(keyValue.key), keyValue, options));
    case "jsonl":
      return streamWriter((keyValue) => `${jsonLine(keyValue, options)}\n`);
  }
}

/** Returns the writer of a format that consists of nothing but its entries. */
function streamWriter(entry: FormatWriter["entry"]): FormatWriter {
  return { entry, end: () => "", notes: () => [] };
}
