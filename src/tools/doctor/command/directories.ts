/**
 * `walnut doctor DIRECTORY…` examines each data directory, compares those of one cluster, repairs
 * them if `--fix` is given, and then prints a report
 * (docs/reference/recovery.md#walnut-doctor-dir).
 *
 * Of several directories, the highest of these exit codes counts:
 *
 * - 0: the directory is healthy.
 * - 2: the member starts, and repairs itself without a visible loss.
 * - 3: the member does not start, cannot serve or has diverged, but nothing is lost.
 * - 4: data is lost, or may be.
 *
 * The exit code is 1 if a directory could not be read or a repair has failed.
 */
import { resolve } from "node:path";
import { CodedError, describeError } from "../../../base/errors.ts";
import type { SalvageOptions } from "../../../recovery/salvage/salvage.ts";
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { readDirectory } from "../../../recovery/verdict/read-directory.ts";
import { withSalvageFacts } from "../../../recovery/verdict/salvage/read-salvage.ts";
import type { VerdictKind } from "../../../recovery/verdict/verdict.ts";
import { MisplacedError, readWithNearbyDirectories } from "../directory/elsewhere/find.ts";
import { fixDirectory } from "../directory/fix.ts";
import {
  type JudgedTogether,
  judgeTogether,
  type TogetherOptions,
} from "../directory/members/judge-together.ts";
import { ignoresBasis, ignoresSources } from "../directory/not-fixed.ts";
import { directoryPathOf } from "../../../readers/source/source-parts.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { basisOf, sourceDatabases, withSalvageBars } from "../../db/salvage-flags.ts";
import { note } from "../../../cli/print/print.ts";
import { withBars } from "../../../cli/print/progress.ts";
import { withReadingBar } from "../../../cli/print/reading-bar.ts";
import { withScratch } from "../../../cli/sources/scratch.ts";
import { sourceAt } from "../../../cli/sources/source.ts";
import { noteIgnoredForceFlag } from "./force-flag.ts";
import { keepOwner } from "../../../cli/command/file-owner.ts";
import type { DoctorFlags } from "./flags.ts";
import { type FixResults, printDirectories } from "./print-directories.ts";

const EXIT_CODES: Readonly<Record<VerdictKind, number>> = {
  healthy: 0,
  repairable: 2,
  doubtful: 4,
  blocked: 3,
  diverged: 3,
  rebuildable: 3,
  lossy: 4,
};
const EXIT_FAILED = 1;

/**
 * How often `--fix` goes through the directories. A damaged member can be compared with the others
 * only after its repair, and may then turn out to have diverged, which takes a second repair.
 */
const FIX_ROUNDS_MAX = 2;

/** The flags with which each directory is read, with their paths resolved. */
interface ReadingOptions extends Pick<SalvageOptions, "basis"> {
  readonly walDir: string | undefined;
  /** The database files of `--from`. */
  readonly sources: readonly string[];
}

/** Runs the command for data directories, and returns its exit code. */
export async function doctorOfDirectories(
  platform: NodePlatform,
  directories: readonly string[],
  flags: DoctorFlags,
): Promise<number> {
  if (flags.walDir !== undefined && directories.length > 1) {
    note("--wal-dir can only be used with one directory");
    return EXIT_FAILED;
  }
  const examination = new Examination(platform, flags, {
    walDir: flags.walDir === undefined ? undefined : resolve(flags.walDir),
    sources: await sourceDatabases(platform.disk, flags.from),
    basis: basisOf(flags),
  });
  return examination.run(directories);
}

/** One run of the command, with all that it has found and changed so far. */
class Examination {
  readonly #platform: NodePlatform;
  readonly #flags: DoctorFlags;
  readonly #reading: ReadingOptions;

  /** Each readable directory with its own verdict, in the order of the arguments. */
  readonly #examined: ExaminedDirectory[] = [];
  readonly #unreadable: TogetherOptions["unreadable"][number][] = [];
  /**
   * The directories of `#examined` in the same order, with their verdicts after the latest
   * comparison.
   */
  #judged: JudgedTogether = { examined: this.#examined, clusters: [] };
  readonly #fixes: FixResults = { changes: new Map(), salvages: new Map(), hasFailed: false };

  constructor(platform: NodePlatform, flags: DoctorFlags, reading: ReadingOptions) {
    this.#platform = platform;
    this.#flags = flags;
    this.#reading = reading;
  }

  /** Examines and perhaps repairs the directories, prints the report, and returns the exit code. */
  async run(directories: readonly string[]): Promise<number> {
    try {
      for (const given of directories) await this.#addDirectory(given);
      await this.#compare();
      if (this.#flags.fix) await this.#fixAll();
    } finally {
      // The report comes last, because the commands for one directory depend on the others. It is
      // also printed after a bug, because `--fix` may have moved files.
      await printDirectories(this.#platform, this.#judged, this.#fixes, this.#flags);
    }
    for (const member of this.#judged.examined) await noteIgnoredForceFlag(this.#platform, member);
    if (this.#unreadable.length > 0 || this.#fixes.hasFailed) return EXIT_FAILED;

    const { examined } = this.#judged;
    const hasSalvage =
      this.#fixes.salvages.size > 0 || examined.some(({ facts }) => facts.salvage !== undefined);
    if (this.#reading.sources.length > 0 && !hasSalvage) {
      note(
        "--from was not read, because it serves only a salvage of db. To see which copy is the newest, name both directories: walnut doctor DIR COPY",
      );
    }
    return Math.max(...examined.map(exitCodeOf));
  }

  /** Examines one argument. Two arguments that name the same directory count as one. */
  async #addDirectory(given: string): Promise<void> {
    try {
      const source = await sourceAt(this.#platform.disk, given, "never");
      const examined = await this.#examine(directoryPathOf(source));
      const { directory } = examined.facts;
      const isDuplicate = this.#examined.some(({ facts }) => facts.directory === directory);
      if (!isDuplicate) this.#examined.push(examined);
    } catch (error) {
      const code = noteFailure(error);
      this.#unreadable.push({
        path: resolve(given),
        isGone: code.endsWith("_NOT_FOUND"),
        isMisplaced: error instanceof MisplacedError,
      });
    }
  }

  /** Reads one directory with progress bars, and judges it on its own. */
  async #examine(directory: string): Promise<ExaminedDirectory> {
    const platform = this.#platform;
    const { walDir, sources, basis } = this.#reading;
    const { noSearch } = this.#flags;
    const read = noSearch ? readDirectory : readWithNearbyDirectories;

    const fileFacts = await withReadingBar("Reading db", 2, (disk) =>
      withBars({ log: "Reading the log" }, (show) =>
        read({ ...platform, disk }, directory, {
          walDir,
          onProgress: (phase, done, total) => {
            if (phase === "log") show(phase, done, total);
          },
        }),
      ),
    );
    const facts = await withSalvageBars((onProgress) =>
      withSalvageFacts(platform, fileFacts, { sources, basis, onProgress }),
    );
    return { facts: noSearch ? { ...facts, skipsSearch: true } : facts, verdict: judge(facts) };
  }

  /** Groups the directories by cluster, and judges the members of each cluster together. */
  async #compare(): Promise<void> {
    const examined = this.#examined;
    const unreadable = this.#unreadable;
    if (examined.length + unreadable.length < 2) {
      this.#judged = { examined: [...examined], clusters: [] };
      return;
    }
    this.#judged = await withScratch(
      "Comparing",
      ({ scratch }, onProgress) =>
        judgeTogether(this.#platform, examined, { scratch, onProgress, unreadable }),
      true,
    );
  }

  /** Repairs the directories, and compares them again after each round that has changed any. */
  async #fixAll(): Promise<void> {
    for (let round = 0; round < FIX_ROUNDS_MAX && !this.#fixes.hasFailed; round++) {
      // A repair that copies another member's `db` comes first, while that `db` is still as it was
      // compared.
      const judged = this.#judged.examined;
      const ordered = judged.toSorted((a, b) => Number(copiesMember(b)) - Number(copiesMember(a)));

      let hasChanged = false;
      for (const before of ordered) {
        const after = await this.#fix(before);
        if (after === before) continue;
        this.#examined[judged.indexOf(before)] = after;
        hasChanged = true;
      }
      if (!hasChanged) return;
      await this.#compare();
    }
  }

  /**
   * Repairs one directory as far as the flags allow, and returns it as it is afterwards. Returns
   * the same object if nothing was changed. A failure is printed and recorded, and the directory is
   * then read again, since the repair may have changed a part of it.
   */
  async #fix(before: ExaminedDirectory): Promise<ExaminedDirectory> {
    const { sources, basis } = this.#reading;
    const { directory, salvage } = before.facts;
    if (basis !== undefined && ignoresBasis(before)) return before;

    // A user who gives `--from` has accepted only the loss that remains with those files.
    const wouldIgnoreSources = sources.length > 0 && ignoresSources(before);
    const acceptLoss = this.#flags.acceptLoss && !wouldIgnoreSources;
    try {
      const after = await withSalvageBars((onSalvageProgress, closeBar) =>
        fixDirectory(this.#platform, before, {
          acceptLoss,
          onSalvageProgress,
          examine: () => {
            closeBar();
            return this.#examine(directory);
          },
          keepOwner: ({ layout, fileSystem }) => keepOwner(layout, fileSystem.owner),
          onDone: (sentence) => this.#fixes.changes.getOrInsert(directory, []).push(sentence),
        }),
      );
      const isSalvaged =
        before.verdict.recovery?.from === "salvage" && after.facts.db.state === "ok";
      if (isSalvaged) this.#fixes.salvages.set(directory, salvage!);
      return after;
    } catch (error) {
      noteFailure(error);
      this.#fixes.hasFailed = true;
      return this.#examine(directory);
    }
  }
}

/** Whether the directory's repair copies the `db` of another member. */
function copiesMember({ verdict }: ExaminedDirectory): boolean {
  return verdict.recovery?.from === "member";
}

function exitCodeOf({ facts, verdict: { kind, lost } }: ExaminedDirectory): number {
  // Suspected corruption counts as a possible loss, unless a comparison has settled the question by
  // finding that the member has diverged.
  const isSuspicionOpen = facts.signs.length > 0 && kind !== "diverged";
  const mayHaveLost = lost !== null || isSuspicionOpen;
  return EXIT_CODES[mayHaveLost ? "lossy" : kind];
}

/**
 * Prints an error of the environment, and returns its code.
 *
 * @throws any other error, since that is a bug
 */
function noteFailure(error: unknown): string {
  if (!(error instanceof CodedError)) throw error;
  note(describeError(error));
  return String(error.code);
}
