/** Looks at the backup for a member without data, and restores it when `decideRestore` says so. */
import { CodedError } from "../../../base/errors.js";
import { layoutOf, type Layout } from "../../../storage/data-directory/index.js";
import type { BackupEnd, BackupService } from "../../backup/index.js";
import { AutopilotError } from "../errors.js";
import type { Wait } from "../journal.js";
import type { Run } from "../run.js";
import type { Place } from "../survey.js";
import { decideRestore, failureWait, type BackupView, type RestoreDecision } from "./decide-restore.js";
import { beginRestored, discardRestored, keepRestored } from "./restored-files.js";

/** In election timeouts: the time between two looks, the same while a person is needed, and the pause after a restore that needs one. */
const LOOK = 1;
const LOOK_SELDOM = 10;
const FAILED = 300;

const isSame = (a: BackupEnd | undefined, b: BackupEnd): boolean =>
  a?.timelineId === b.timelineId && a.sequence === b.sequence;

export class Restorer {
  readonly #run: Run;
  readonly #backup: BackupService;
  readonly #layout: Layout;
  #view: BackupView | undefined;
  #lookedAt = -Infinity;
  #needsPerson = false;
  /** The end that was seen last, since when all members have been empty with it, and how many other ones came before. */
  #still: { readonly end: BackupEnd; readonly since: number; readonly moves: number } | undefined;
  /** The end whose files are made. `isClaimed`: the backup may already belong to their cluster, and then has another end. */
  #prepared: { readonly end: BackupEnd; isClaimed: boolean } | undefined;
  #failure: { readonly end: BackupEnd; readonly wait: Wait; readonly until: number } | undefined;

  constructor(run: Run, backup: BackupService) {
    const { dataDir, walDir } = run.context.options;
    this.#run = run;
    this.#backup = backup;
    this.#layout = layoutOf(dataDir, walDir);
  }

  /** Call it before the members are asked, so that their answers are the newer fact. @param areAllEmpty as they answered last */
  async look(areAllEmpty: boolean): Promise<void> {
    const { platform, options } = this.#run.context;
    const { clock } = platform;
    if (!areAllEmpty) {
      [this.#view, this.#lookedAt] = [undefined, -Infinity];
      this.#still &&= { ...this.#still, since: Infinity };
      return;
    }
    const isDue = clock.now() - this.#lookedAt >= (this.#needsPerson ? LOOK_SELDOM : LOOK) * options.electionMs;
    if (!isDue || (this.#prepared?.isClaimed === true && this.#view !== undefined)) return;
    this.#view = await this.#find();
    this.#lookedAt = clock.now();
  }

  /** What to do if all members are empty. Undefined until it has looked. */
  decide(places: readonly Place[]): RestoreDecision | undefined {
    const { platform, options } = this.#run.context;
    const [view, failure] = [this.#view, this.#failure];
    if (view === undefined) return undefined;
    const decided = decideRestore({
      url: this.#backup.url,
      name: options.name,
      places,
      view,
      electionMs: options.electionMs,
    });
    const hasFailed = view.kind === "backup" && isSame(failure?.end, view.end) && platform.clock.now() < failure!.until;
    const decision = decided.kind === "restore" && hasFailed ? failure!.wait : decided;
    this.#needsPerson = decision.kind === "wait" && decision.needsPerson;
    return decision;
  }

  /**
   * Takes the next of two steps. The members are asked again between them: one with data may have come back during the download.
   *
   * @throws AutopilotError `AUTOPILOT_RESTORED` when the files are there, to start with them; the cause of the run's end
   */
  async restore(): Promise<void> {
    const { platform, options } = this.#run.context;
    const { end, index } = this.#view as Extract<BackupView, { kind: "backup" }>;
    try {
      if (!isSame(this.#prepared?.end, end)) return await this.#prepare(end, index);
      if (!(await this.#complete())) return;
    } catch (error) {
      this.#run.throwIfAborted();
      if (!(error instanceof CodedError)) throw error;
      const wait = failureWait("the backup cannot be restored", { code: String(error.code), detail: error.detail });
      this.#failure = {
        end,
        wait,
        until: platform.clock.now() + (wait.needsPerson ? FAILED : LOOK) * options.electionMs,
      };
      if (this.#prepared === undefined) await this.discard();
      return;
    }
    await keepRestored(platform.disk, this.#layout, platform.clock.wallNow());
    throw new AutopilotError("AUTOPILOT_RESTORED", `the backup at ${this.#backup.url} was restored`);
  }

  /** Removes the files of a restore that is not needed after all. */
  discard(): Promise<void> {
    this.#prepared = undefined;
    return discardRestored(this.#run.context.platform.disk, this.#layout);
  }

  async #find(): Promise<BackupView> {
    const { clock } = this.#run.context.platform;
    const began = clock.now();
    try {
      const found = await this.#run.race(this.#backup.find());
      if (found.kind === "empty") return found;
      const last = this.#still;
      const isOwnMove = this.#prepared?.isClaimed === true;
      const still = isSame(last?.end, found.end)
        ? { ...last!, since: Math.min(last!.since, clock.now()) }
        : { end: found.end, since: clock.now(), moves: last === undefined ? 0 : last.moves + (isOwnMove ? 0 : 1) };
      this.#still = still;
      return { ...found, stillMs: Math.max(0, began - still.since), moves: still.moves };
    } catch (error) {
      this.#run.throwIfAborted();
      if (!(error instanceof CodedError)) throw error;
      return { kind: "failed", code: String(error.code), detail: error.detail };
    }
  }

  async #prepare(end: BackupEnd, index: number): Promise<void> {
    const { platform, options, journal } = this.#run.context;
    const { name, initialAdvertisePeerUrls: peerUrls, segmentBytes, emulate } = options;
    journal.onAction(
      "members",
      "restore",
      `all listed members are empty, and ${this.#backup.url} has the entries up to ${index}`,
    );
    this.#prepared = undefined;
    const place = await beginRestored(platform.disk, this.#layout);
    await this.#run.race(this.#backup.prepareRestore({ ...place, end, name, peerUrls, segmentBytes, emulate }));
    this.#prepared = { end, isClaimed: false };
  }

  async #complete(): Promise<boolean> {
    this.#prepared!.isClaimed = true;
    if (await this.#run.race(this.#backup.completeRestore())) return true;
    [this.#view, this.#lookedAt] = [undefined, -Infinity];
    await this.discard();
    return false;
  }
}
