/**
 * Autopilot's check of the backup, for a member that has files but no leader yet.
 *
 * A member on an old copy of its disk cannot tell from its files that it lacks writes, but the
 * backup can show it. `compareWithLog` makes that comparison. The other methods serve a member that
 * needs a person's decision: they count the writes of both sides, ask whether the backup's owner
 * still runs, and append the entries that the log lacks.
 *
 * A failure of the backup storage is not thrown, but returned as a fact for the decision. All
 * methods reject with the cause of the run's end if the run ends meanwhile.
 */
import { CodedError } from "../../base/errors.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { mebibytes } from "../../base/units.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { LogPoint } from "../../storage/membership/forks.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { BackupError, isUnreadable } from "../../backup/service/errors.ts";
import { UNCOUNTED, type WriteCounts } from "../../backup/service/histories.ts";
import type { Ownership } from "../../backup/service/ownership.ts";
import type {
  BackupComparison,
  BackupService,
  StoredMember,
} from "../../backup/service/contract.ts";
import type { Member } from "../../server/member/member.ts";
import type { Run } from "../run.ts";
import { decideCatchUp, firstComparedIndex } from "./decide-catch-up.ts";
import type { Notes } from "../../server/notes/notes.ts";
import { OwnerQuestion } from "./owner-question.ts";

/** Unreachable backup storage delays a start by at most this time. */
export const STORE_TIMEOUT_MS = 5000;
/**
 * The most that a member takes from the backup, unless `workBytes` sets the limit. The next start
 * holds these entries in memory, so a member that lacks more is better restored.
 */
const CATCH_UP_BYTES_MAX = mebibytes(256);
/** The memory that an entry is assumed to take in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 200;
/**
 * How long the counts of writes are reused. They are never reused if they say that the backup has
 * no writes that the log lacks.
 */
const COUNTS_MS_MAX = 60_000;

/** Why the backup cannot be read or used: the code and the detail of an error. */
interface Failure {
  readonly code: string;
  readonly detail: string;
}

const GAP_BEFORE_BACKUP: Failure = {
  code: "BACKUP_NOT_FOUND",
  detail: "its log does not reach back to this member's",
};
const TOO_MANY_ENTRIES: Failure = {
  code: "BACKUP_NOT_FOUND",
  detail: "the entries would need too much memory",
};

type EndOfBackup = NonNullable<BackupComparison["end"]>;

interface CachedCounts {
  readonly counts: WriteCounts;
  /** When the writes were counted, on the monotonic clock. */
  readonly at: number;
  /** The backup's revision at that time. */
  readonly revision: number;
}

/** The result of the last check of the backup. */
export interface BackupFacts extends BackupComparison {
  readonly url: string;
  /** Why the backup, or the entries that the member lacks, cannot be read. */
  readonly failure?: Failure | undefined;
  /** Whether the check has timed out but still runs, and the previous check has not failed. */
  readonly isSlow?: boolean;
  /** Whether the backup storage has ever responded. It is set together with `isSlow`. */
  readonly isReached?: boolean;
  /** The clients' writes on both sides. `withWriteCounts` sets them. */
  readonly counts?: WriteCounts | undefined;
  /** Whether no key in the settings decrypts the backup's last entry. `withWriteCounts` sets it. */
  readonly lacksKey?: boolean;
  /**
   * The state of the question to the backup's owner, which `withOwnerState` sets. `unasked` means
   * that `failure` has prevented the question.
   */
  readonly owner?: Ownership["phase"] | "unasked" | undefined;
}

/**
 * A member that is behind the backup waits until its log has the backup's last entry. This function
 * returns the index of that entry. If the histories conflict, no entry can end the wait, so it
 * returns an index that is never reached. It returns undefined if the log lacks nothing, or if that
 * is unknown.
 */
export function maybeAwaitedIndex({ relation, end }: Partial<BackupFacts> = {}):
  | number
  | undefined {
  if (relation === "behind") return end!.index;
  if (relation === "forked" || relation === "replaced") return Number.MAX_SAFE_INTEGER;
  return undefined;
}

export class BackupCheck {
  readonly #run: Run;
  readonly #service: BackupService;
  readonly #member: Member;
  readonly #notes: Notes;
  /**
   * The comparison whose result has not been taken yet. It keeps running after a timeout, so that
   * even slow backup storage gives a result eventually.
   */
  #pendingComparison: Promise<BackupFacts> | undefined;
  /** The result of the last comparison that has finished. */
  #lastFacts: BackupFacts | undefined;
  /** Set once the missing entries have exceeded the memory limit. They are not read again. */
  #isTooFarBehind = false;
  #cachedCounts: CachedCounts | undefined;
  /** The question to the backup's owner. `awaitOwner` replaces it with a new question. */
  #question = new OwnerQuestion();

  constructor(run: Run, service: BackupService, member: Member, notes: Notes) {
    this.#run = run;
    this.#service = service;
    this.#member = member;
    this.#notes = notes;
  }

  /**
   * Compares the log with the backup, and waits at most `STORE_TIMEOUT_MS` for the result.
   *
   * @param finalEntry the last entry of the log that cannot be replaced
   */
  async compareWithLog(finalEntry: LogPoint): Promise<BackupFacts> {
    this.#pendingComparison ??= this.#compare(finalEntry);
    const facts = await this.#run.within(STORE_TIMEOUT_MS, this.#pendingComparison);
    if (facts !== undefined) {
      this.#lastFacts = facts;
      this.#pendingComparison = undefined;
      return facts;
    }

    // The comparison has timed out. If the previous one found the log behind the backup or in
    // conflict with it, a person may be looking at the choices for that result. Repeat the result,
    // so that those choices stay valid.
    if (maybeAwaitedIndex(this.#lastFacts) !== undefined) return this.#lastFacts!;

    const failure = {
      code: "BACKUP_UNREACHABLE",
      detail: "the backup storage has not responded in time",
    };
    const isSlow = this.#lastFacts?.failure === undefined;
    const isReached = this.#service.state.isConditional !== undefined;
    return { ...this.#unknownFacts(failure), isSlow, isReached };
  }

  /**
   * Adds the counts of writes, which a person needs to choose between the log and the backup. It
   * may read many megabytes.
   */
  async withWriteCounts(facts: BackupFacts): Promise<BackupFacts> {
    const counts = await this.#countWrites(facts.end!);
    if (counts.backup !== undefined) return { ...facts, counts };

    // The backup's writes could not be counted. Its last entry shows whether a key is missing.
    const { clusterId, index } = facts.end!;
    const lastEntries = await this.#resultOrFailure(
      this.#service.entriesAfter(clusterId, index - 1),
    );
    const lacksKey = "code" in lastEntries && lastEntries.code === "BACKUP_WRONG_KEY";
    return { ...facts, counts, lacksKey };
  }

  /**
   * A member that is about to go on without the other voters first asks, through the backup
   * storage, whether its cluster still runs. This method adds the state of that question to the
   * facts. It asks only if the backup belongs to this cluster, and has no entry that the log
   * lacks.
   */
  async withOwnerState(facts: BackupFacts): Promise<BackupFacts> {
    const isOwnBackup = facts.end?.clusterId === memberIdText(this.#member.clusterId);
    const logHasAllEntries = facts.relation === "same" || facts.relation === "ahead";
    if (!isOwnBackup || !logHasAllEntries) return facts;

    const owner = await this.#askOwner();
    if (typeof owner === "string") return { ...facts, owner };
    return { ...this.#unknownFacts(owner), owner: "unasked" };
  }

  /**
   * Asks through the backup storage whether this member's cluster has a leader, and waits for the
   * outcome.
   *
   * The owner counts as silent only when the storage has shown the question without a response for
   * `OWNER_SILENT_MS`, so this method has no time limit. The storage's client gives up a request
   * that hangs.
   *
   * @param replaced if set, the question goes to the cluster that has replaced this member's
   *   cluster
   */
  async awaitOwner(replaced?: BackupFacts): Promise<"alive" | "silent" | Failure> {
    // A response to an earlier question does not show that the owner still runs.
    this.#question = new OwnerQuestion();
    for (;;) {
      const poll = this.#askOwner(replaced?.end?.successor ?? replaced?.end?.clusterId);
      const owner = await this.#run.awaitStore(
        "members",
        `the backup at ${this.#service.url}`,
        poll,
      );
      if (typeof owner !== "string") return owner;
      if (owner !== "asking") return owner === "rejected" ? "alive" : "silent";
      await this.#run.pause(this.#run.context.timing.busyRoundMs);
    }
  }

  /**
   * Appends the entries that the log lacks, up to the end of the backup in `facts`. If it has
   * appended any, this start must end.
   *
   * @param finalEntry the last entry of the log that cannot be replaced
   * @returns the new last index of the log, or the facts that explain why nothing was appended
   * @throws WalError, DiskError
   */
  async catchUp(facts: BackupFacts, finalEntry: LogPoint): Promise<number | BackupFacts> {
    const { log } = this.#member;
    const { entries, failure } = await this.#readEntries(
      firstComparedIndex(log, finalEntry.index) - 1,
      facts.end!,
    );
    const decision = decideCatchUp(log, finalEntry.index, entries);
    if (decision.kind === "forked") return { ...facts, relation: "forked" };
    if (decision.kind === "gap") return { ...facts, failure: GAP_BEFORE_BACKUP };
    if (decision.entries.length === 0) {
      return failure ? { ...facts, failure } : { ...facts, relation: "same" };
    }
    await log.appendCommitted(decision.entries);
    return decision.entries.at(-1)!.index;
  }

  /**
   * Reads the backup's entries after `index`, up to `end`.
   *
   * After a failure, it returns the entries that it has read only if the rest is damaged, because a
   * later attempt would get no further.
   */
  async #readEntries(
    index: number,
    end: EndOfBackup,
  ): Promise<{ readonly entries: Entry[]; readonly failure?: Failure }> {
    const { options, platform } = this.#run.context;
    const batches: Entry[][] = [];
    let lastReadIndex = index;
    let bytes = 0;
    while (!this.#isTooFarBehind) {
      if (lastReadIndex >= end.index) return { entries: batches.flat() };

      let batch: Entry[];
      try {
        batch = await this.#run.race(this.#service.entriesAfter(end.clusterId, lastReadIndex));
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        return { entries: isUnreadable(error) ? batches.flat() : [], failure: error };
      }
      if (batch.length === 0) return { entries: [], failure: GAP_BEFORE_BACKUP };

      batches.push(batch);
      lastReadIndex = batch.at(-1)!.index;
      for (const { data } of batch) bytes += data.length + ENTRY_OVERHEAD_BYTES;
      this.#isTooFarBehind = bytes > (options.workBytes ?? CATCH_UP_BYTES_MAX);
      platform.log.info("reading entries from the backup", {
        index: lastReadIndex,
        "last-index": end.index,
      });
    }
    return { entries: [], failure: TOO_MANY_ENTRIES };
  }

  /**
   * Counts the writes of the log and of the backup. That is expensive, so a recent count is reused,
   * and the backup's writes since then are estimated from the growth of its revision.
   */
  async #countWrites({ revision = 0, at }: EndOfBackup): Promise<WriteCounts> {
    const { clock } = this.#run.context.platform;
    const cached = this.#cachedCounts;
    if (cached !== undefined && clock.now() - cached.at < COUNTS_MS_MAX) {
      const { backup, backupSpan } = cached.counts;
      if (!backup || revision <= cached.revision) return cached.counts;
      return {
        ...cached.counts,
        backup: backup + revision - cached.revision,
        backupSpan: backupSpan && [backupSpan[0], at],
      };
    }

    const counts = await this.#resultOrFailure(this.#service.countWrites(this.#storedMember()));
    if ("code" in counts) return UNCOUNTED;
    if (counts.backup !== 0) this.#cachedCounts = { counts, at: clock.now(), revision };
    return counts;
  }

  /**
   * Checks whether the cluster with this ID has answered the question whether it still runs. The
   * default is this member's own cluster, for which only a leader's answer counts. For another
   * cluster, any member's answer counts.
   */
  #askOwner(clusterId?: string): Promise<Ownership["phase"] | Failure> {
    const ownId = memberIdText(this.#member.clusterId);
    const ownerId = clusterId ?? ownId;
    const owner = { clusterId: ownerId, needsLeader: ownerId === ownId };
    return this.#resultOrFailure(this.#question.poll(this.#service, owner));
  }

  async #resultOrFailure<Result>(work: Promise<Result>): Promise<Result | Failure> {
    try {
      return await this.#run.race(work);
    } catch (error) {
      this.#run.throwIfAborted();
      if (!(error instanceof CodedError)) throw error;
      return { code: String(error.code), detail: error.detail };
    }
  }

  /** Describes this member's files to the backup service, which reads them itself. */
  #storedMember(): StoredMember {
    const { options } = this.#run.context;
    const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
    const { uncheckedAfter } = this.#notes.content;
    const { clusterId, log } = this.#member;
    return {
      walDir,
      memberDir,
      uncheckedAfter,
      clusterId: memberIdText(clusterId),
      last: log.last,
    };
  }

  /** Runs one comparison without a time limit. A failure gives the relation `unknown`. */
  async #compare(finalEntry: LogPoint): Promise<BackupFacts> {
    const files = this.#storedMember();
    const { last } = files;
    try {
      let comparison = await this.#service.compare(files);
      // The entries after `finalEntry` may come from a deposed leader, and then prove no fork.
      if (comparison.relation === "forked" && finalEntry.index < last.index) {
        comparison = await this.#service.compare({ ...files, last: finalEntry });
      }
      return { ...comparison, url: this.#service.url };
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      return this.#unknownFacts({ code: String(error.code), detail: error.detail });
    }
  }

  #unknownFacts(failure: BackupFacts["failure"]): BackupFacts {
    return { url: this.#service.url, relation: "unknown", end: undefined, replaced: [], failure };
  }
}
