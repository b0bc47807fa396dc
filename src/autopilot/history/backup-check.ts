/** Compares a member's log with the backup, and appends the entries that it lacks. */
import { CodedError } from "../../base/errors.js";
import { mebibytes } from "../../base/units.js";
import { layoutOf } from "../../storage/data-directory/index.js";
import type { LogPoint } from "../../storage/membership/forks.js";
import { memberIdText } from "../../storage/membership/member.js";
import { BackupError, type BackupComparison, type BackupService } from "../../backup/service/index.js";
import type { Member } from "../../server/member/index.js";
import type { Run } from "../run.js";
import { decideCatchUp, firstCompared } from "./decide-catch-up.js";
import type { Notes } from "./notes.js";

/** The longest time by which a store that does not answer delays a start. */
export const STORE_TIMEOUT_MS = 5000;
/** The next start holds the entries in memory. A member that lacks more is better restored. */
const CATCH_UP_BYTES_MAX = mebibytes(256);

/** What the last look at the backup has shown. */
export interface BackupFacts extends BackupComparison {
  readonly url: string;
  /** Why the backup, or the entries that the member lacks, cannot be read. */
  readonly failure?: { readonly code: string; readonly detail: string } | undefined;
}

export class BackupCheck {
  readonly #run: Run;
  readonly #service: BackupService;
  readonly #member: Member;
  readonly #notes: Notes;
  /** A comparison that has taken too long. It goes on, so that a slow store gives an answer in the end. */
  #pending: Promise<BackupFacts> | undefined;

  constructor(run: Run, service: BackupService, member: Member, notes: Notes) {
    this.#run = run;
    this.#service = service;
    this.#member = member;
    this.#notes = notes;
  }

  /** @param final the last entry of the log that cannot be replaced @throws the cause of the run's end */
  async look(final: LogPoint): Promise<BackupFacts> {
    this.#pending ??= this.#compare(final).finally(() => (this.#pending = undefined));
    const facts = await this.#run.within(STORE_TIMEOUT_MS, this.#pending);
    return facts ?? this.#unknown(new BackupError("BACKUP_UNREACHABLE", "the store has not answered in time"));
  }

  /**
   * Appends the entries up to the end in `facts`. If it has appended any, this start must end.
   *
   * @returns the last index of the log, or the facts that have prevented any change
   * @throws WalError, DiskError; the cause of the run's end
   */
  async catchUp(facts: BackupFacts, final: LogPoint): Promise<number | BackupFacts> {
    const { log, clusterId } = this.#member;
    let [after, appended, bytes] = [firstCompared(log, final.index) - 1, 0, 0];
    try {
      while (after < facts.end!.index) {
        if (bytes > CATCH_UP_BYTES_MAX) break;
        const batch = await this.#run.race(this.#service.entriesAfter(memberIdText(clusterId), after));
        const own = appended === 0 ? log : { maybeEntry: (): undefined => undefined };
        const decision = decideCatchUp(own, Math.max(final.index, after), batch);
        if (decision.kind === "forked") return { ...facts, relation: "forked" };
        if (decision.kind === "gap" || batch.length === 0)
          throw new BackupError("BACKUP_NOT_FOUND", `its log does not reach back to entry ${final.index + 1}`);
        after = batch.at(-1)!.index;
        if (decision.entries.length === 0) continue;
        await log.appendCommitted(decision.entries);
        [appended, bytes] = [after, decision.entries.reduce((sum, { data }) => sum + data.length, bytes)];
        this.#run.context.platform.log.info("took entries from the backup", {
          index: after,
          "last-index": facts.end!.index,
        });
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      if (appended === 0) return { ...facts, failure: await this.#explain(error, facts) };
    }
    return appended === 0 ? { ...facts, relation: "same" } : appended;
  }

  /** If only earlier entries have another key, the key in the settings is right, and a restore is still a way out. */
  async #explain(error: BackupError, { end }: BackupFacts): Promise<BackupFacts["failure"]> {
    if (error.code !== "BACKUP_WRONG_KEY") return error;
    try {
      await this.#run.race(this.#service.entriesAfter(end!.clusterId, end!.index - 1));
      return { code: "BACKUP_NOT_FOUND", detail: `${error.detail}; add the earlier key to --backup-identity-file` };
    } catch (other) {
      if (other instanceof BackupError) return error;
      throw other;
    }
  }

  async #compare(final: LogPoint): Promise<BackupFacts> {
    const { options } = this.#run.context;
    const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
    const { uncheckedAfter } = this.#notes.content;
    const files = { walDir, memberDir, uncheckedAfter, clusterId: memberIdText(this.#member.clusterId) };
    const { last } = this.#member.log;
    try {
      let compared = await this.#service.compare({ ...files, last });
      // The end of the log may be that of a deposed leader.
      if (compared.relation === "forked" && final.index < last.index)
        compared = await this.#service.compare({ ...files, last: final });
      return { ...compared, url: this.#service.url };
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      return this.#unknown({ code: String(error.code), detail: error.detail });
    }
  }

  #unknown(failure: BackupFacts["failure"]): BackupFacts {
    return { url: this.#service.url, relation: "unknown", end: undefined, replaced: [], failure };
  }
}
