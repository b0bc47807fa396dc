/**
 * `walnut undo`: lists the keys that a request deleted or overwrote, and with `--endpoints` puts their old values back. The data directory stays as
 * it is. Exit codes: 0; 1 the command failed.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { shellPath } from "../../base/shell-word.js";
import { memberIdText } from "../../storage/membership/member.js";
import type {
  ChangedKeys,
  KeyChange,
  PutBackOutcome,
  PutBackServer,
  ReplayProgress,
} from "../../tools/replay/index.js";
import { addClientFlags, clientsOf, withClientErrors } from "./client-flags.js";
import { addCommand, parseIndex, type NodePlatform, type OfflineContext } from "./offline-command.js";
import { counted, note, print, writeSlowly } from "./print.js";
import { openBar } from "./progress-bar.js";
import { addSourceFlags, replaySources, type SourceFlags } from "./replay-sources.js";
import { base64, shownKey } from "./shown-key.js";
import { sourceAt } from "./source.js";

const EXIT_FAILED = 1;
/** Lines that are written together. */
const LINES_AT_ONCE = 256;

interface UndoFlags extends SourceFlags {
  readonly index?: number;
  readonly revision?: number;
  readonly endpoints?: string;
  readonly showValues: boolean;
  readonly json: boolean;
}

/** Adds `undo`. */
export function registerUndo(program: Command, { platform, exit }: OfflineContext): void {
  const command = addSourceFlags(addCommand(program, "undo"));
  command
    .option("--index <index>", "index of the request's entry in the log", parseIndex)
    .option("--revision <revision>", "the revision that the request made, instead of --index", parseIndex)
    .option("--endpoints <urls>", "put the old values back into this cluster; without it nothing is written")
    .option("--show-values", "include the old values, which may be secrets, in the JSON output", false)
    .option("--json", "print a JSON object for each key, and one for the request", false)
    .action(async (dir: string, flags: UndoFlags) => {
      if ((flags.index === undefined) === (flags.revision === undefined)) {
        command.error("error: name the request, with either --index or --revision");
      }
      exit(await withClientErrors(EXIT_FAILED, () => undo(platform, dir, flags)));
    });
  addClientFlags(command);
}

async function undo(platform: NodePlatform, dir: string, flags: UndoFlags): Promise<number> {
  const { visitChanges } = await import("../../tools/replay/index.js");
  const sources = await replaySources(platform.disk, await sourceAt(platform.disk, dir), flags);
  const server = flags.endpoints === undefined ? undefined : await connect(platform, flags, sources.walFolder);
  const scratch = await mkdtemp(join(tmpdir(), "walnut-undo-"));
  const bar = openBar("Reading");
  try {
    const at = flags.index === undefined ? { revision: flags.revision! } : { index: flags.index };
    const onProgress = ({ bytesDone, bytesTotal }: ReplayProgress): void => bar?.show(bytesDone, bytesTotal);
    await visitChanges(platform, { ...sources, at, scratch: join(scratch, "db"), onProgress }, async (changed) => {
      bar?.close();
      const report = new Report(dir, flags, changed);
      await (server === undefined ? report.list() : report.putBack(server));
      await report.end();
    });
    return 0;
  } finally {
    bar?.close();
    server?.close();
    await rm(scratch, { recursive: true, force: true });
  }
}

/** @throws CommandFailure if the server belongs to another cluster than the log */
async function connect(
  platform: NodePlatform,
  flags: UndoFlags,
  walFolder: string | undefined,
): Promise<PutBackServer & { close(): void }> {
  const [{ clusterIdOf }, { CommandFailure, ExitCode }] = await Promise.all([
    import("../../tools/replay/index.js"),
    import("../commands/failure.js"),
  ]);
  const clients = await clientsOf({ ...flags });
  const [endpoint = ""] = flags.endpoints!.split(",");
  const client = clients.open(endpoint.trim());
  try {
    const { header } = await client.status(endpoint.trim());
    const expected = walFolder === undefined ? undefined : await clusterIdOf(platform, walFolder);
    if (expected !== undefined && header !== undefined && BigInt.asUintN(64, header.clusterId) !== expected) {
      throw new CommandFailure(
        ExitCode.error,
        `${endpoint} is a member of cluster ${memberIdText(header.clusterId)}, but the log is from cluster ${memberIdText(expected)}: nothing was written`,
      );
    }
  } catch (error) {
    clients.close();
    throw error;
  }
  return {
    txn: (request) => client.txn(request),
    hasLease: async (ID) => (await client.leaseTimeToLive({ ID, keys: false })).TTL >= 0,
    close: () => clients.close(),
  };
}

type Kind = "deleted" | "overwritten" | "created";

const kindOf = ({ before, after }: KeyChange): Kind =>
  before === undefined ? "created" : after === undefined ? "deleted" : "overwritten";

/** Counts keys and prints them. */
class Report {
  readonly #dir: string;
  readonly #flags: UndoFlags;
  readonly #changed: ChangedKeys;
  readonly #kinds: Record<Kind, number> = { deleted: 0, overwritten: 0, created: 0 };
  readonly #outcomes: Record<PutBackOutcome, number> = { restored: 0, newer: 0, created: 0 };
  #isWritten = false;
  #lines: string[] = [];

  constructor(dir: string, flags: UndoFlags, changed: ChangedKeys) {
    this.#dir = dir;
    this.#flags = flags;
    this.#changed = changed;
  }

  async list(): Promise<void> {
    for (const change of this.#changed.changes) {
      this.#kinds[kindOf(change)]++;
      if (change.newestRevision > change.revision) this.#outcomes.newer++;
      this.#lines.push(this.#flags.json ? this.#json(change) : lineOf(change));
      if (this.#lines.length >= LINES_AT_ONCE) await this.#flush();
    }
  }

  /** Restored keys are only counted, unless JSON was asked for. */
  async putBack(server: PutBackServer): Promise<void> {
    const { putBack } = await import("../../tools/replay/index.js");
    this.#isWritten = true;
    try {
      await putBack(server, this.#changed.changes, {
        onKey: (change, outcome) => {
          this.#kinds[kindOf(change)]++;
          this.#outcomes[outcome]++;
          if (this.#flags.json) this.#lines.push(this.#json(change, outcome));
          else if (outcome === "newer") this.#lines.push(`skipped      ${shownKey(change.key)}  changed again later`);
        },
        onMissingLease: (lease) => {
          const id = memberIdText(BigInt.asUintN(64, lease));
          note(`lease ${id} does not exist any more: its keys are restored without it`);
        },
      });
    } catch (error) {
      await this.#flush();
      note(
        `${counted(this.#outcomes.restored, "key")} restored before the error; the same command continues with the others`,
      );
      throw error;
    }
  }

  async end(): Promise<void> {
    await this.#flush();
    const { entry, revision, refusal } = this.#changed;
    const { deleted, overwritten, created } = this.#kinds;
    const { restored, newer } = this.#outcomes;
    if (this.#flags.json) {
      const written = this.#isWritten ? { restored } : {};
      const request = { index: entry?.index, revision, refusal: refusal?.detail };
      print(JSON.stringify({ ...request, deleted, overwritten, created, newer, ...written }));
      return;
    }
    const name = entry === undefined ? `revision ${revision}` : `entry ${entry.index}`;
    if (revision === undefined) {
      print(refusal === undefined ? `${name} changed no keys` : `${name} was rejected: ${refusal.detail}`);
      return;
    }
    const made = entry === undefined ? name : `${name} (revision ${revision})`;
    const counts = `${made}: ${counted(deleted, "key")} deleted, ${overwritten} overwritten, ${created} created`;
    const later = newer === 0 ? "" : `, ${newer} of them changed again later`;
    if (this.#isWritten) {
      const kept = created === 0 ? "" : `; ${created} that it created ${created === 1 ? "stays" : "stay"}`;
      const skipped = `${newer} skipped because ${newer === 1 ? "it was" : "they were"} changed later`;
      print(counts, `${counted(restored, "key")} restored, ${skipped}${kept}`);
      return;
    }
    print("", `${counts}${later}`);
    if (deleted + overwritten === 0) return;
    const request = entry === undefined ? `--revision ${revision}` : `--index ${entry.index}`;
    print(
      "Nothing was written. Put the old values back, except for keys that were changed later:",
      `  walnut undo ${shellPath(this.#dir)} ${request} --endpoints URL`,
    );
  }

  #json(change: KeyChange, outcome?: PutBackOutcome): string {
    const { key, before, newestRevision } = change;
    const old =
      before === undefined
        ? undefined
        : {
            modRevision: before.modRevision,
            lease: before.lease === 0n ? undefined : memberIdText(BigInt.asUintN(64, before.lease)),
            valueBytes: before.value.length,
            value: this.#flags.showValues ? base64(before.value) : undefined,
          };
    return JSON.stringify({ key: base64(key), change: kindOf(change), newestRevision, old, outcome });
  }

  async #flush(): Promise<void> {
    if (this.#lines.length === 0) return;
    const text = `${this.#lines.join("\n")}\n`;
    this.#lines = [];
    await writeSlowly(text);
  }
}

function lineOf(change: KeyChange): string {
  const { key, before, revision, newestRevision } = change;
  const old =
    before === undefined ? "" : `  old value: ${counted(before.value.length, "byte")}, revision ${before.modRevision}`;
  const lease =
    before === undefined || before.lease === 0n ? "" : ` with lease ${memberIdText(BigInt.asUintN(64, before.lease))}`;
  const later = newestRevision > revision ? `  changed again at revision ${newestRevision}` : "";
  return `${kindOf(change).padEnd(12)} ${shownKey(key)}${old}${lease}${later}`;
}
