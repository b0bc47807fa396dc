/**
 * Autopilot's restore of the backup, when all listed members (`../wanted-list.ts`) have lost their
 * data. This is the main file of `restore/`.
 *
 * The danger: a restore takes the backup away from its owner. Empty members may be a test cluster
 * with a copy of production's settings, or a member with newer data may be about to return. But if
 * they bootstrap an empty cluster instead, clients mistake it for the cluster that had their data.
 *
 * So while there is a backup, the members bootstrap nothing, and only the first listed member
 * restores it. The others then join that member. It goes through these states:
 *
 * 1. Watching. All members are empty and agree on the backup (`agreement.ts`). The member asks
 *    through the backup storage whether the owner still runs, and watches whether the _end_ of the
 *    backup, its newest upload, changes. A sign of life is recorded in an `OwnerNote`, which
 *    forbids the restore.
 * 2. Prepared. `decideRestore` has allowed the restore, and the files are downloaded, but nothing
 *    uses them yet (`restored-files.ts`). The owner and the members are checked again.
 * 3. Claimed. The member has begun to take the backup over for the new cluster. If the outcome is
 *    unknown, it repeats the claim. If the claim is rejected, it discards the files and watches
 *    again.
 * 4. Kept. The backup belongs to the new cluster, and the member starts again with the files.
 *
 * Autopilot never restores over a member's data, never restores the backup of a cluster at other
 * addresses, and never treats an unreadable backup as empty.
 *
 * `restore-receiver.ts` is a second way in: there a person supplies the data.
 */
import { CodedError } from "../../base/errors.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import type { BackupEnd, BackupFinding, BackupService } from "../../backup/service/contract.ts";
import { OwnerQuestion } from "../history/owner-question.ts";
import type { Wait } from "../journal.ts";
import type { BackupReport } from "../report.ts";
import type { Run } from "../run.ts";
import type { MemberAddress } from "../survey.ts";
import {
  decideRestore,
  describeAge,
  failureWait,
  maybeNoRestoreWait,
  CHANGES_OF_RUNNING_OWNER,
  type BackupView,
  type RestoreDecision,
} from "./decide-restore.ts";
import { OwnerNote } from "./owner-note.ts";
import { beginRestored, discardRestored, keepRestored } from "./restored-files.ts";

/**
 * The interval between two checks of the backup. This time and the next two are in election
 * timeouts.
 */
const CHECK_INTERVAL_TIMEOUTS = 1;
/** The interval between two checks while the member waits for a person. */
const WAITING_CHECK_INTERVAL_TIMEOUTS = 10;
/** The pause before the next attempt, after a restore has failed in a way that needs a person. */
const FAILED_RESTORE_PAUSE_TIMEOUTS = 300;

type FoundBackup = Extract<BackupFinding, { kind: "backup" }>;
type FoundView = Extract<BackupView, { kind: "backup" }>;

/** An end of the backup that is watched for changes, which would show that the owner runs. */
interface WatchedEnd {
  readonly end: BackupEnd;
  /**
   * Since when this end has been unchanged while all members were empty. It becomes `NOT_WATCHING`
   * when any member may have data, and stays so until the backup is checked again.
   */
  readonly since: number;
  /** How many changes of the end count as signs of an owner. */
  readonly changeCount: number;
}

const NOT_WATCHING = Infinity;

/** A restore that has failed. It is not repeated before `until`, unless the end or the keys change. */
interface FailedRestore {
  readonly end: BackupEnd;
  /** The fingerprints of the backup keys, so that a corrected identity file is tried at once. */
  readonly keys: string;
  readonly wait: Wait;
  readonly until: number;
}

function isSameEnd(a: BackupEnd | undefined, b: BackupEnd): boolean {
  return a?.timelineId === b.timelineId && a.sequence === b.sequence;
}

export class Restorer {
  readonly #run: Run;
  readonly #backup: BackupService;
  readonly #layout: Layout;
  readonly #ownerNote: OwnerNote;

  /** The result of the last check; undefined if the backup must be checked before a decision. */
  #view: BackupView | undefined;
  #checkedAt = -Infinity;
  #question: OwnerQuestion | undefined;
  #watchedEnd: WatchedEnd | undefined;

  /** The listed members at the last decision. */
  #addresses: readonly MemberAddress[] = [];
  /** Whether the last decision was to wait for a person. */
  #needsPerson = false;
  /** Whether `decideRestore` has last allowed a restore. */
  #mayRestore = false;

  /**
   * The end of the backup for which files were prepared. `isClaimed` means that this member has
   * begun to take the backup over for the restored cluster. That may already have succeeded, and
   * changed the backup's end.
   */
  #prepared: { readonly end: BackupEnd; isClaimed: boolean } | undefined;
  #failure: FailedRestore | undefined;

  constructor(run: Run, backup: BackupService) {
    const { dataDir, walDir } = run.context.options;
    this.#run = run;
    this.#backup = backup;
    this.#layout = layoutOf(dataDir, walDir);
    this.#ownerNote = new OwnerNote(run.context.platform.disk, dataDir, backup.url);
  }

  /**
   * The end of the backup as this member reports it, on which all members must agree. Nothing is
   * reported while this member takes the backup over. The takeover itself changes the end, so the
   * members may see different ends, and that must not keep it from being completed.
   *
   * `end` is `none` for an empty backup, and `unknown` if the backup is not checked yet or cannot
   * be read. Any other text identifies the backup's last frame.
   */
  get reportedEnd(): Pick<BackupReport, "end" | "at"> {
    const view = this.#view;
    if (this.#isClaiming) return {};
    // The time is included, because two copies of a bucket can each have grown by the same number
    // of frames.
    if (view?.kind === "backup") {
      return { end: `${view.end.timelineId} ${view.end.sequence} ${view.at}`, at: view.at };
    }
    return { end: view?.kind === "empty" ? "none" : "unknown" };
  }

  /**
   * Checks the backup, if a check is due. Call it before the members are asked, so that their
   * responses are newer than the check.
   *
   * @param areAllEmpty whether all listed members were empty according to their last responses
   */
  async checkBackup(areAllEmpty: boolean): Promise<void> {
    const { platform, options } = this.#run.context;
    const { clock } = platform;
    if (!areAllEmpty) {
      this.#interruptWatch();
      return;
    }

    // The last check has found a running owner (`rejected`). All listed members were empty both
    // before and after that check, so the owner is another cluster. Record that.
    if (this.#view?.kind === "backup" && this.#view.owner === "rejected") {
      await this.#ownerNote.write();
      this.#view = { ...this.#view, owner: "noted" };
      this.#forgetOwner();
      await this.#discardFiles();
    }

    const interval = this.#needsPerson ? WAITING_CHECK_INTERVAL_TIMEOUTS : CHECK_INTERVAL_TIMEOUTS;
    const isDue = clock.now() - this.#checkedAt >= interval * options.electionMs;
    // If it is unknown whether the takeover of the backup has succeeded, it is repeated. So keep
    // the result of the check that has allowed it.
    if (!isDue || this.#isClaiming) return;

    // Slow storage is reported only before the first result. After that, the wait that follows from
    // the last result says more.
    let reading = this.#readBackup();
    if (this.#view === undefined) {
      reading = this.#run.awaitStore("members", `the backup at ${this.#backup.url}`, reading);
    }
    this.#view = await reading;
    this.#checkedAt = clock.now();
  }

  /** Decides what to do if all members are empty. It returns undefined until the backup is checked. */
  decide(addresses: readonly MemberAddress[]): RestoreDecision | undefined {
    const { platform, options } = this.#run.context;
    const view = this.#view;
    const failure = this.#failure;
    this.#addresses = addresses;
    this.#mayRestore = false;
    if (view === undefined) return undefined;
    const decided = decideRestore({
      url: this.#backup.url,
      name: options.name,
      addresses,
      view,
      electionMs: options.electionMs,
      notePath: this.#ownerNote.path,
    });
    this.#mayRestore = decided.kind === "restore";

    const hasJustFailed =
      view.kind === "backup" &&
      failure !== undefined &&
      isSameEnd(failure.end, view.end) &&
      failure.keys === this.#backup.keyIds.join() &&
      platform.clock.now() < failure.until;
    const decision = this.#mayRestore && hasJustFailed ? failure.wait : decided;
    this.#needsPerson = decision.kind === "wait" && decision.needsPerson;
    return decision;
  }

  /**
   * Takes the next step of a restore: it prepares the files, or claims the backup. The caller asks
   * the members again between the steps, because a member with data may have returned during the
   * download. After a successful claim it ends the run, so that the member starts with the files.
   *
   * @throws the cause of the run's end
   */
  async restore(): Promise<void> {
    const { platform, options } = this.#run.context;
    const view = this.#view as FoundView;
    const { end } = view;
    const keys = this.#backup.keyIds.join();
    try {
      if (!isSameEnd(this.#prepared?.end, end)) return await this.#prepare(view);
      if (!(await this.#claim())) return;
    } catch (error) {
      this.#run.throwIfAborted();
      if (!(error instanceof CodedError)) throw error;
      const wait = failureWait("the backup cannot be restored", {
        code: String(error.code),
        detail: error.detail,
      });
      const pause = wait.needsPerson ? FAILED_RESTORE_PAUSE_TIMEOUTS : CHECK_INTERVAL_TIMEOUTS;
      this.#failure = { end, keys, wait, until: platform.clock.now() + pause * options.electionMs };
      if (this.#prepared === undefined) await this.#discardFiles();
      return;
    }

    await keepRestored(platform.disk, this.#layout, platform.clock.wallNow());
    this.#run.startAgain();
  }

  /**
   * Removes the note and the prepared files. Call it when the member bootstraps or joins a cluster,
   * and so needs no restore after all.
   */
  async discard(): Promise<void> {
    await this.#ownerNote.remove();
    await this.#discardFiles();
  }

  /** Whether a claim has begun, and is to be completed. */
  get #isClaiming(): boolean {
    return this.#prepared?.isClaimed === true && this.#mayRestore;
  }

  /**
   * Stops looking for a running owner while a listed member may have data. That member may itself
   * be the owner. A response to the question in the backup storage would then not prove that
   * another cluster runs, so the question is dropped. Changes of the backup's end may be that
   * member's uploads too, so those seen so far count as at most one.
   */
  #interruptWatch(): void {
    this.#forgetView();
    this.#question = undefined;
    const watched = this.#watchedEnd;
    if (watched === undefined) return;
    this.#watchedEnd = {
      ...watched,
      since: NOT_WATCHING,
      changeCount: Math.min(watched.changeCount, 1),
    };
  }

  #forgetView(): void {
    this.#view = undefined;
    this.#checkedAt = -Infinity;
  }

  #forgetOwner(): void {
    this.#watchedEnd = undefined;
    this.#question = undefined;
  }

  #discardFiles(): Promise<void> {
    this.#prepared = undefined;
    return discardRestored(this.#run.context.platform.disk, this.#layout);
  }

  /** Finds the end of the backup. It asks the owner only if this member would restore the backup. */
  async #readBackup(): Promise<BackupView> {
    const { clock } = this.#run.context.platform;
    const began = clock.now();
    try {
      const found = await this.#run.race(this.#backup.find());
      if (found.kind === "empty") return found;
      const unasked = { ...found, unchangedMs: 0, changeCount: 0 };
      if (await this.#ownerNote.exists()) return { ...unasked, owner: "noted" };
      const facts = {
        url: this.#backup.url,
        name: this.#run.context.options.name,
        addresses: this.#addresses,
      };
      const wouldRestore = maybeNoRestoreWait(facts, found) === undefined;
      if (wouldRestore) return await this.#watchOwner(found, began);
      this.#forgetOwner();
      return { ...unasked, owner: "asking" };
    } catch (error) {
      this.#run.throwIfAborted();
      if (!(error instanceof CodedError)) throw error;
      // The storage may be failing for the owner too, which then could not respond. So its silence
      // proves nothing, and the question must be asked anew.
      this.#question = undefined;
      return { kind: "failed", code: String(error.code), detail: error.detail };
    }
  }

  /**
   * Looks for both signs of a running owner: a change of the backup's end, and a response to the
   * question.
   *
   * @param began when the check began, on the monotonic clock
   */
  async #watchOwner(found: FoundBackup, began: number): Promise<FoundView> {
    const { clock } = this.#run.context.platform;
    const last = this.#watchedEnd;
    const watched =
      last !== undefined && isSameEnd(last.end, found.end)
        ? { ...last, since: Math.min(last.since, clock.now()) }
        : { end: found.end, since: clock.now(), changeCount: this.#changeCountAtNewEnd() };
    this.#watchedEnd = watched;

    this.#question ??= new OwnerQuestion();
    const addressee = { clusterId: found.clusterId, needsLeader: false };
    const phase = await this.#run.race(this.#question.poll(this.#backup, addressee));

    const { changeCount, since } = watched;
    const owner = changeCount >= CHANGES_OF_RUNNING_OWNER ? "rejected" : phase;
    return { ...found, unchangedMs: Math.max(0, began - since), changeCount, owner };
  }

  /** Returns `WatchedEnd.changeCount` for an end that this member sees for the first time. */
  #changeCountAtNewEnd(): number {
    const last = this.#watchedEnd;
    if (last === undefined) return 0;
    // This member's own claim moves the end, too.
    if (this.#prepared?.isClaimed === true) return last.changeCount;
    // The end has changed while a listed member may have had data. That member may have made the
    // upload, so it does not prove another cluster.
    if (last.since === NOT_WATCHING) return 1;
    return last.changeCount + 1;
  }

  /** Downloads the backup, and builds a member's files from it. The backup is not changed. */
  async #prepare({ end, index, at }: FoundBackup): Promise<void> {
    const { platform, options, journal } = this.#run.context;
    const { name, initialAdvertisePeerUrls: peerUrls, segmentBytes, emulate } = options;
    journal.onAction(
      "members",
      "restore",
      `all listed members are empty, and ${this.#backup.url} has the entries up to ${index}. ` +
        `Its state is that of ${describeAge(at, platform.clock.wallNow())}`,
    );
    this.#prepared = undefined;
    const target = await beginRestored(platform.disk, this.#layout);
    await this.#run.race(
      this.#backup.prepareRestore({ ...target, end, name, peerUrls, segmentBytes, emulate }),
    );
    this.#prepared = { end, isClaimed: false };
    // Check the backup again at once, because the owner may have responded during the download.
    this.#checkedAt = -Infinity;
  }

  /**
   * Takes the backup over for the prepared cluster. If that is rejected, it discards the files and
   * returns false.
   */
  async #claim(): Promise<boolean> {
    this.#prepared!.isClaimed = true;
    if (await this.#run.race(this.#backup.completeRestore())) return true;
    this.#forgetView();
    await this.#discardFiles();
    return false;
  }
}
