/**
 * Finds out for `walnut log`, `walnut history` and `walnut open` which requests of a log were
 * rejected, and which branch each transaction took. The log does not record that: a committed
 * request can still fail when it is applied.
 *
 * A quick pass first decides everything that does not depend on keys (`admission.ts`). It gives
 * each entry a mark, which says what is known about its outcome (`marks.ts`). If the outcome of a
 * wanted request is still open after that, the log is replayed, from entry 1 or from a database.
 *
 * The quick pass starts from a state, which holds the users, roles, alarms, leases and members of a
 * new cluster or of a database (`known-state.ts`).
 *
 * Unlike `walnut undo`, this file never infers outcomes from the values in a later database. If
 * several requests are equal, that would be a guess. An outcome that is not certain stays unknown.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { RequestField } from "../../../base/proto/entry-parts.ts";
import type { TxnResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { mebibytes } from "../../../base/units.ts";
import { maybeRequestIn } from "../../../recovery/inference/entry-request.ts";
import { liveCopyOf, readOrCopy, type BaseFile } from "../../../recovery/replay/base-files.ts";
import { withHeldLog } from "../../../recovery/replay/held-log.ts";
import {
  type AppliedEntry,
  replay,
  type ReplayDependencies,
} from "../../../recovery/replay/replay.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
} from "../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { EntryFilter, type FilterOptions } from "../entry-filter.ts";
import type { LogSource } from "../../../readers/log/log-source.ts";
import { Admission } from "../../../readers/log/inference/admission.ts";
import { KnownState } from "../../../readers/log/inference/known-state.ts";
import { isOpen, type Mark, Marks } from "../../../readers/log/inference/marks.ts";

/** A larger replay takes more than a few seconds, so it is done only with `isThorough`. */
const REPLAYED_ENTRIES_MAX = 200_000;
const REPLAYED_BYTES_MAX = mebibytes(512);

/** The filters and the two indexes select the wanted entries. Other entries may stay unknown. */
export interface OutcomeOptions extends FilterOptions {
  readonly fromIndex?: number | undefined;
  readonly toIndex?: number | undefined;
  /** An index up to which entries are known to be committed. */
  readonly committedTo?: number | undefined;
  /** Whether a log of any size is replayed. */
  readonly isThorough?: boolean;
  /**
   * The path of a scratch file. If a running server has locked its database, a copy of that
   * database is made beside the scratch file. Both files are removed at the end.
   */
  readonly scratch: string;
  readonly onProgress: (done: number, total: number) => void;
  /** Called between the chunks of the quick pass, which waits for the returned promise. */
  readonly onPause?: (done: number, total: number) => Promise<void>;
}

export interface Outcomes {
  /** It holds the marks, and can go on to mark the entries that were appended since. */
  readonly admission: Admission;
  /** Whether a replay was skipped for its size, so that `isThorough` may decide more marks. */
  readonly isCutShort: boolean;
  /** Sentences for the user about the files that could not be read. */
  readonly problems: readonly string[];
}

/** @throws WalError `WAL_NOT_FOUND` */
export function readOutcomes(
  dependencies: ReplayDependencies,
  source: LogSource,
  options: OutcomeOptions,
): Promise<Outcomes> {
  // The log may be read several times. Holding it keeps its segments readable, even if a running
  // server purges them meanwhile.
  return withHeldLog(dependencies, source.walDir, async (heldDependencies) => {
    try {
      return await new OutcomeReader(heldDependencies, source, options).read();
    } finally {
      for (const path of [options.scratch, liveCopyOf(options.scratch)]) {
        // The file usually does not exist.
        await dependencies.disk.removeFile(path).catch(() => undefined);
      }
    }
  });
}

/** Runs the quick passes and the replays for one call of `readOutcomes`. */
class OutcomeReader {
  readonly #dependencies: ReplayDependencies;
  readonly #source: LogSource;
  readonly #options: OutcomeOptions;
  readonly #problems = new Set<string>();
  /** The source's databases, oldest first. It is undefined until a pass has needed them. */
  #databases: readonly BaseFile[] | undefined;

  constructor(dependencies: ReplayDependencies, source: LogSource, options: OutcomeOptions) {
    this.#dependencies = dependencies;
    this.#source = source;
    this.#options = options;
  }

  async read(): Promise<Outcomes> {
    // 1. Try without a database, since reading one may require a copy of it. That works if the log
    //    is complete.
    let pass = await this.#runQuickPass([], { stopsWithoutState: true });
    if (pass.admission.lacksState) {
      pass = await this.#runQuickPass(await this.#readStates(), { stopsWithoutState: false });
    }

    // 2. Some outcomes depend on whether a server was etcd or Walnut. If the entries from its start
    //    are purged, it takes many of its request IDs to show that it was Walnut. A further pass
    //    can use that knowledge from the first entry on. In `senders`, `clock` stands for Walnut.
    const { lacksSender, senders } = pass.admission;
    if (lacksSender && senders.values().some((source) => source === "clock")) {
      const states = await this.#readStates();
      pass = await this.#runQuickPass(states, { stopsWithoutState: false, senders });
    }

    // 3. Replay for the outcomes that depend on keys.
    const isCutShort = await this.#replayOpenEntries(pass);
    return { admission: pass.admission, isCutShort, problems: [...this.#problems] };
  }

  async #runQuickPass(
    databaseStates: readonly KnownState[],
    { stopsWithoutState, senders }: { stopsWithoutState: boolean; senders?: Admission["senders"] },
  ): Promise<QuickPass> {
    const admission = new Admission([new KnownState(), ...databaseStates], senders);
    const pass = new QuickPass(admission, this.#options, stopsWithoutState);
    await new LogReader(this.#dependencies, this.#source.walDir, pass).read();
    admission.end();
    return pass;
  }

  /** Reads a fresh state from each database. A pass changes its states, so they cannot be reused. */
  async #readStates(): Promise<KnownState[]> {
    this.#databases ??= await this.#findDatabases();
    const states: KnownState[] = [];
    for (const { path } of this.#databases) {
      try {
        states.push(
          await withDatabaseFile(this.#dependencies, path, (read) => new KnownState(tableOf(read))),
        );
      } catch (error) {
        this.#noteProblem(error);
      }
    }
    return states;
  }

  /** Returns the databases that have a consistent index, oldest first. */
  async #findDatabases(): Promise<BaseFile[]> {
    const liveCopyPath = liveCopyOf(this.#options.scratch);
    const databases: BaseFile[] = [];
    for (const path of new Set([this.#source.base, this.#source.db])) {
      if (path === undefined) continue;
      if ((await this.#dependencies.disk.stat(path))?.kind !== "file") continue;
      try {
        databases.push(await readOrCopy(this.#dependencies, path, liveCopyPath));
      } catch (error) {
        this.#noteProblem(error);
      }
    }
    return databases
      .filter(({ consistentIndex }) => consistentIndex > 0)
      .sort((a, b) => a.consistentIndex - b.consistentIndex);
  }

  /**
   * Replays the entries whose outcomes are open. The replay starts from a database, its base, which
   * is the newest one before those entries. If that replay cannot cover them all, later bases cover
   * the rest. The base `undefined` stands for entry 1.
   *
   * @returns whether a replay was skipped because of its size
   */
  async #replayOpenEntries(pass: QuickPass): Promise<boolean> {
    const open = pass.maybeOpenRange();
    if (open === undefined) return false;
    const { admission } = pass;
    // A base is usable only if the log continues it without a gap.
    const bases = [undefined, ...(this.#databases ?? [])].filter(
      (base) => appliedIndexOf(base) >= pass.firstIndex - 1,
    );

    let nextIndex = open.first;
    let isCutShort = false;
    for (const [position, base] of bases.entries()) {
      const baseIndex = appliedIndexOf(base);
      // After `replayableTo`, a replay may differ from what the server really did.
      const lastIndex = Math.min(open.last, admission.replayableTo(baseIndex));
      const reachesOpenEntry = lastIndex >= nextIndex && lastIndex > baseIndex;
      const hasCloserBase = bases
        .slice(position + 1)
        .some((newerBase) => appliedIndexOf(newerBase) < nextIndex);
      if (!reachesOpenEntry || hasCloserBase) continue;

      const byteCount = pass.entryBytes + (await this.#sizeOf(base));
      const isLarge =
        lastIndex - baseIndex > REPLAYED_ENTRIES_MAX || byteCount > REPLAYED_BYTES_MAX;
      if (isLarge && this.#options.isThorough !== true) {
        isCutShort = true;
        continue;
      }

      try {
        nextIndex = (await this.#replay(admission.marks, base, lastIndex)) + 1;
      } catch (error) {
        this.#noteProblem(error);
      }
    }
    return isCutShort;
  }

  async #sizeOf(base: BaseFile | undefined): Promise<number> {
    if (base === undefined) return 0;
    return (await this.#dependencies.disk.stat(base.path))?.size ?? 0;
  }

  /** Replays up to `lastIndex`, and replaces the open marks. Returns the last entry that it applied. */
  async #replay(marks: Marks, base: BaseFile | undefined, lastIndex: number): Promise<number> {
    const { scratch, onProgress, committedTo = 0 } = this.#options;
    const { index } = await replay(this.#dependencies, {
      walDir: this.#source.walDir,
      database: scratch,
      ...(base === undefined ? {} : { base: base.path }),
      to: { index: lastIndex },
      committedTo: Math.max(appliedIndexOf(this.#databases?.at(-1)), committedTo),
      onProgress: ({ bytesDone, bytesTotal }) => onProgress(bytesDone, bytesTotal),
      onEntry: (applied) => {
        const { entry } = applied;
        if (entry.type !== EntryType.normal || !isOpen(marks.of(entry.index))) return;
        marks.set(entry.index, markOfApplied(applied));
      },
    });
    return index;
  }

  /**
   * Notes a coded error, and throws any other error. The requests can be shown without their
   * outcomes, so a damaged database or a full `TMPDIR` is no failure.
   */
  #noteProblem(error: unknown): void {
    if (!(error instanceof CodedError)) throw error;
    this.#problems.add(`the outcomes of some requests are not known: ${describeError(error)}`);
  }
}

/** Passes a log to an `Admission`, and notes the wanted entries that may need a replay. */
class QuickPass extends IgnoringReceiver {
  readonly admission: Admission;
  /** The index of the log's first entry. */
  firstIndex = 0;
  /** The total size of the entries up to `toIndex`. */
  entryBytes = 0;

  readonly #options: OutcomeOptions;
  readonly #filter: EntryFilter;
  readonly #stopsWithoutState: boolean;
  /**
   * The wanted entries whose outcome a replay can show. `Marks` serves as a compact set here, in
   * which any mark other than `unknown` means that the entry is included.
   */
  readonly #candidates = new Marks();
  #commitIndex = 0;

  /** @param stopsWithoutState whether the pass ends early once an entry has no known state */
  constructor(admission: Admission, options: OutcomeOptions, stopsWithoutState: boolean) {
    super();
    this.admission = admission;
    this.#options = options;
    this.#filter = new EntryFilter(options);
    this.#stopsWithoutState = stopsWithoutState;
  }

  /** Returns the first and the last wanted entry whose mark is still open after the pass. */
  maybeOpenRange(): { readonly first: number; readonly last: number } | undefined {
    const { marks, lastIndex } = this.admission;
    let first: number | undefined;
    let last = 0;
    for (const index of this.#candidates.indexes()) {
      if (index > lastIndex || !isOpen(marks.of(index))) continue;
      first ??= index;
      last = index;
    }
    return first === undefined ? undefined : { first, last };
  }

  override onCommit(index: number): void {
    this.#commitIndex = index;
    this.admission.onCommit(index);
  }

  override onSnapshot(index: number): void {
    this.admission.onSnapshot(index);
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { admission } = this;
    const { index } = entry;
    const { fromIndex = 0, toIndex = Infinity } = this.#options;
    if (this.firstIndex === 0) this.firstIndex = index;

    const isNew = admission.onEntry(entry, bytes);
    if (!isNew || index > toIndex) return;
    this.entryBytes += entry.dataEnd - entry.dataStart;
    if (index < fromIndex) return;

    // A mark that rests on the tables of a later database may still be withdrawn (`admission.ts`).
    const mayStayOpen = admission.isPresuming || isOpen(admission.marks.of(index));
    if (mayStayOpen && this.#isWanted(entry, bytes)) this.#candidates.set(index, "admitted");
  }

  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    const { onPause, onProgress, toIndex = Infinity } = this.#options;
    onProgress(bytesRead, bytesTotal);
    await onPause?.(bytesRead, bytesTotal);
    if (this.#stopsWithoutState && this.admission.lacksState) return false;

    // Presumed marks need the rest of the log, up to the database's last entry.
    if (this.admission.isPresuming) return true;
    return Math.min(this.#commitIndex, this.admission.lastIndex) < toIndex;
  }

  /** Whether the current entry is a request on keys or leases that may pass the filters. */
  #isWanted({ dataStart, dataEnd }: EntryFields, bytes: Uint8Array): boolean {
    const { parts } = this.admission;
    if (parts.kind < RequestField.put || parts.kind > RequestField.leaseRevoke) return false;
    if (!this.#filter.mayMatch(parts, bytes)) return false;
    if (!this.#filter.needsRequest) return true;

    if (parts.kind === RequestField.txn) {
      const request = maybeRequestIn(bytes.subarray(dataStart, dataEnd));
      return request !== undefined && this.#filter.matches(request);
    }
    // The other kinds are not decoded, and count as wanted. Only a compaction certainly concerns no
    // key and no lease.
    return parts.kind !== RequestField.compaction;
  }
}

function appliedIndexOf(base: BaseFile | undefined): number {
  return base?.consistentIndex ?? 0;
}

function markOfApplied({ rejection, response }: AppliedEntry): Mark {
  if (rejection !== undefined) return `rejected:${rejection.code}`;
  const succeeded = (response as Partial<TxnResponse> | undefined)?.succeeded;
  if (succeeded === undefined) return "applied";
  // These marks name the branch that a transaction has taken.
  return succeeded ? "then" : "else";
}
