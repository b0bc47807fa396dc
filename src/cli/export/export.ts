/** `walnut export`: keys and values of a database, as JSON lines or YAML. Exit codes: 0; 1 when the command failed. */
import { type Command, InvalidArgumentError, Option } from "commander";
import type { Source } from "../../tools/inspect/source.js";
import type { PairSource } from "../../tools/database-view/index.js";
import { isOutputLost } from "../output.js";
import { addBackupFlags, type BackupFlags } from "../sources/backup-flags.js";
import { checkBackupFlags, withDatabase } from "../sources/sources.js";
import { addClientFlags, clientsOf, withClientErrors } from "../connection/client-flags.js";
import { addCommand, type OfflineContext } from "../command-line/offline-command.js";
import { note, writeSlowly } from "../print/print.js";
import { openBar, withBar } from "../print/progress.js";
import { withDamageNotes, type ReadingPlatform } from "../sources/damage-notes.js";
import { shownKey } from "../print/shown-key.js";
import { databaseLocation, SOURCE_HELP, sourceOrEndpoint } from "../sources/source.js";

const EXIT_FAILED = 1;
/** Characters that are written at once. */
const WRITE_SIZE = 64 * 1024;

interface ExportFlags extends BackupFlags {
  readonly endpoints?: string;
  readonly prefix?: string;
  readonly revision?: number;
  readonly format: "jsonl" | "yaml";
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** Adds `export`. */
export function registerExport(program: Command, { platform, exit }: OfflineContext): void {
  const command = addCommand(program, "export")
    .argument("[path]", SOURCE_HELP.any)
    .option("--endpoints <url>", "read the keys of this running server instead")
    .option("--prefix <prefix>", "export only keys that begin with it")
    .option("--revision <number>", "export the keys as they were at this revision", parseRevision)
    .addOption(new Option("--format <format>", "JSON lines or YAML").choices(["jsonl", "yaml"]).default("jsonl"))
    .option("--json", "the same as --format=jsonl", false)
    .option("--show-secrets", "print the values of Kubernetes Secrets and other credentials", false);
  addClientFlags(addBackupFlags(command)).action(async (path: string | undefined, flags: ExportFlags) => {
    if (flags.json && flags.format === "yaml") command.error("error: give either --json or --format=yaml, not both");
    exit(
      await withClientErrors(EXIT_FAILED, () =>
        withDamageNotes(platform, EXIT_FAILED, (reading) => exportKeys(reading, path, flags)),
      ),
    );
  });
}

function parseRevision(text: string): number {
  const revision = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(revision) || revision < 1)
    throw new InvalidArgumentError("It must be a revision, from 1 on.");
  return revision;
}

async function exportKeys(platform: ReadingPlatform, path: string | undefined, flags: ExportFlags): Promise<number> {
  const named = await sourceOrEndpoint(platform.disk, path, flags.endpoints);
  checkBackupFlags([named], flags);
  return withDatabase(platform, named, flags, (source) => exportSource(platform, source, flags));
}

async function exportSource(platform: ReadingPlatform, named: Source, flags: ExportFlags): Promise<number> {
  const { openPairs } = await import("../../tools/database-view/index.js");
  const clients = named.kind === "server" ? await clientsOf({ ...flags, endpoints: undefined }) : undefined;
  const place = await databaseLocation(platform.disk, named, note, clients);
  const options = {
    ...(flags.prefix === undefined ? {} : { prefix: Buffer.from(flags.prefix) }),
    ...(flags.revision === undefined ? {} : { revision: flags.revision }),
  };
  try {
    const source = await withBar("Copying", (show) => openPairs(platform, place, options, show));
    try {
      await writePairs(source, options, flags);
    } finally {
      await source.close();
    }
  } finally {
    clients?.close();
  }
  return 0;
}

function decodeLatin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

async function writePairs(
  source: PairSource,
  options: Parameters<PairSource["pairs"]>[0],
  { format, showSecrets }: ExportFlags,
): Promise<void> {
  const { jsonLine, Omissions, yamlDocument } = await import("../../tools/kubernetes/index.js");
  const omissions = new Omissions(shownKey);
  const shown = { showSecrets, decodeLatin1, omissions };
  // The keys are brought into their order first. Then the output itself shows the progress.
  let bar = openBar("Reading");
  let text = "";
  try {
    for await (const pairs of source.pairs(options, (done, total) => bar?.show(done, total))) {
      bar?.close();
      bar = undefined;
      for (const pair of pairs) {
        text += format === "yaml" ? yamlDocument(shownKey(pair.key), pair, shown) : `${jsonLine(pair, shown)}\n`;
        if (text.length < WRITE_SIZE) continue;
        await writeSlowly(text);
        if (isOutputLost()) return;
        text = "";
      }
    }
    await writeSlowly(text);
  } finally {
    bar?.close();
    for (const omission of omissions.notes()) note(omission); // also after an error: a part has been written
  }
}
