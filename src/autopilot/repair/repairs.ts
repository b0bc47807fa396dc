/**
 * Autopilot's repair of a member that has stopped because of its files, before the member is
 * started again. This class gathers the facts for `decideRepair`, and carries out the decision. One
 * object serves the whole process, so that it can count restarts.
 */
import { backoffMs } from "../../base/backoff.ts";
import { CodedError } from "../../base/errors.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { Member } from "../../server/member/member.ts";
import { makeDirectoryWithParents } from "../../server/member/start/steps/directories.ts";
import { repeatsWait } from "../decide-set-aside.ts";
import { AutopilotError } from "../errors.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import type { SetAsidePlan } from "../next-start.ts";
import type { AutopilotContext } from "../part.ts";
import { RecentEvents } from "../recent-events.ts";
import type { Run } from "../run.ts";
import {
  deleteOldestAside,
  DIRECTORIES_KEPT,
  listDirectoriesAside,
  moveOneAside,
  nextSuffix,
} from "../set-aside.ts";
import { runningOf } from "../survey.ts";
import { isListed, isSameMember } from "../wanted-list.ts";
import { decideRepair, membersToAsk, type Repair } from "./decide-repair.ts";
import type { Examination, LoadDoctor, MoveAside } from "./doctor.ts";
import { replaceByBackup } from "./from-backup.ts";
import { SupportSurvey } from "./support-survey.ts";
import type { Suspicion } from "./suspicion.ts";
import { receiveDatabase } from "./transfer.ts";

/** The repairs that replace some files of a member, which keeps its ID. */
type Replacement = "fix" | "rebuild" | "fetch";

export class Repairs {
  readonly loadDoctor: LoadDoctor;
  readonly #context: AutopilotContext;
  readonly #layout: Layout;
  /**
   * The restarts after damage. Other repairs are counted by the directories that they leave, but a
   * restart moves no files aside.
   */
  readonly #restarts = new RecentEvents();

  constructor(context: AutopilotContext, loadDoctor: LoadDoctor) {
    this.loadDoctor = loadDoctor;
    this.#context = context;
    this.#layout = layoutOf(context.options.dataDir, context.options.walDir);
  }

  /** Whether this member has the part `members`, and is on its list. */
  mayRejoin({ self }: Run): boolean {
    return (
      this.#context.settings.parts.includes("members") && isListed(this.#context.lists.list, self)
    );
  }

  /** Returns a wait if there were too many repairs in the last hour. */
  async repeats(finding: string): Promise<Wait | undefined> {
    const { disk, clock } = this.#context.platform;
    const before = await listDirectoriesAside(disk, this.#layout);
    const tooManyMoves = repeatsWait({
      finding,
      dataDir: this.#layout.dataDir,
      before,
      wallNow: clock.wallNow(),
    });
    if (tooManyMoves !== undefined) return tooManyMoves;
    if (this.#restarts.count(clock.now()) < DIRECTORIES_KEPT) return undefined;
    return waitForPerson(
      "repeats",
      `${finding}, and this member was already restarted ${DIRECTORIES_KEPT} times within an hour. Check the disk`,
    );
  }

  /**
   * Completes a repair that a crash has interrupted. Call it before each start, because a
   * half-repaired data directory could be mistaken for that of a new member.
   */
  async completeInterrupted(): Promise<void> {
    const { platform, options } = this.#context;
    const { memberDir, walDir, dbPath } = this.#layout;
    const exists = async (path: string): Promise<boolean> =>
      (await platform.disk.stat(path)) !== undefined;
    if (!(await exists(memberDir))) return;
    const hasBothParts = (await exists(walDir)) && (await exists(dbPath));
    if (hasBothParts) return;

    const directoriesAside = await listDirectoriesAside(platform.disk, this.#layout);
    if (directoriesAside.at(-1)?.cause !== "damaged") return;
    const doctor = await this.loadDoctor();
    await doctor.complete(platform, options);
  }

  /**
   * Checks that the log of a booted member is not a copy of another member's log. If the log's ID
   * belongs to another address, the member at that address is asked.
   *
   * @throws AutopilotError `AUTOPILOT_WRONG_LOG` if another member runs with the ID in the log
   */
  async checkOwnLog(run: Run, { clusterId, memberId, steering }: Member): Promise<void> {
    const owner = steering.loggedMembership().members.find(({ id }) => id === memberId);
    if (owner === undefined || isSameMember(owner, run.self)) return;

    const response = (await run.ask([owner], () => ({ id: run.self.process })))[0]!;
    const peer = runningOf(response);
    if (peer?.clusterId !== clusterId || peer.memberId !== memberId) return;

    // The log of a restored member does not record names, so use the name that the peer reports. If
    // that is this member's own name, the peer is a clone of this member. The start detects a clone
    // separately, and waits.
    const name = owner.name || response.report!.name;
    if (name === run.self.name) return;
    const detail = `the log in ${this.#layout.walDir} is that of ${name} (${memberIdText(memberId)}), which runs elsewhere`;
    throw new AutopilotError("AUTOPILOT_WRONG_LOG", detail);
  }

  /**
   * Repairs the member, and waits for as long as that takes.
   *
   * @returns undefined if the member may start again, or the plan to move its files aside, after
   *   which it starts as an empty member
   * @throws the suspicion's error if there is no repair; the error of a repair that has failed; the
   *   cause of the run's end
   */
  async repair(run: Run, suspicion: Suspicion): Promise<SetAsidePlan | undefined> {
    const { journal, timing, platform } = this.#context;
    const { symptom, finding } = suspicion;
    let examination = await this.#examine(suspicion);
    const support = new SupportSurvey(
      run,
      examination.diagnosis.memberId,
      membersToAsk(examination.diagnosis.members),
    );
    let hasAskedPerson = false;
    let failedFetches = 0;

    for (;;) {
      const { diagnosis } = examination;
      const ownFacts = { symptom, diagnosis, repeats: await this.repeats(finding) };
      const decision = await support.decide<Repair>(finding, (facts) =>
        decideRepair({
          ...facts,
          ...ownFacts,
          mayRejoin: this.mayRejoin(run),
          hasOthers: support.others.length > 0,
        }),
      );
      if (decision.kind === "wait") {
        journal.onWait("repair", decision);
        if (decision.needsPerson) hasAskedPerson = true;
        await run.pauseAfter("repair", decision);
        continue;
      }

      // The person may have changed the files meanwhile, so examine them again before acting.
      if (hasAskedPerson) {
        examination = await this.#examine(suspicion);
        hasAskedPerson = false;
        if (symptom === "refused" && examination.diagnosis.refusal === undefined) return undefined;
        continue;
      }

      switch (decision.kind) {
        case "exit": {
          if (decision.mayRestore === true) {
            const isLogWhole = diagnosis.log === "whole";
            const unusable = await replaceByBackup(run, finding, isLogWhole, () =>
              this.repeats(finding),
            );
            if (unusable !== undefined) return unusable;
          }
          journal.onWait("repair", decision.wait);
          throw suspicion.error;
        }
        case "rejoin":
          return { kind: "set-aside", cause: "damaged", finding, clusterId: decision.clusterId };
        case "restart":
          this.#restarts.add(platform.clock.now());
          journal.onAction("repair", "restart", decision.reason);
          return undefined;
        case "rebuild":
        case "fix":
          await this.#replaceFiles(
            decision.kind,
            decision.reason,
            examination.fix.bind(examination),
          );
          return undefined;
        case "fetch": {
          const failure = await this.#fetch(run, examination, decision, failedFetches);
          if (failure === undefined) return undefined;
          const wait = waitFor("fetching", `${finding}. ${failure}; it is fetched again`);
          journal.onWait("repair", wait);
          const pauseMs = backoffMs(
            { firstMs: timing.busyRoundMs, maxMs: timing.catchUpMs },
            failedFetches,
          );
          failedFetches++;
          await run.pauseAfter("repair", wait, pauseMs);
        }
      }
    }
  }

  async #examine({ symptom, error, appliedAtStop }: Suspicion): Promise<Examination> {
    const { platform, options } = this.#context;
    const doctor = await this.loadDoctor();
    return doctor
      .examine(platform, options, symptom === "refused", appliedAtStop)
      .catch((failure: unknown) => {
        // A disk that fails is not damage, so the member exits with its original error.
        throw failure instanceof CodedError ? error : failure;
      });
  }

  /**
   * Receives the `db` of another member, checks it, and installs it.
   *
   * @param attempt selects the source, so that each failure leads to the next source
   * @returns undefined on success, and otherwise a sentence that says what has failed
   */
  async #fetch(
    run: Run,
    examination: Examination,
    { sources, reason }: Repair & { readonly kind: "fetch" },
    attempt: number,
  ): Promise<string | undefined> {
    const { platform, journal } = this.#context;
    const { diagnosis, copyPath } = examination;
    const source = sources[attempt % sources.length]!;
    const local = { clusterId: diagnosis.clusterId!, memberId: diagnosis.memberId! };
    journal.onWait(
      "repair",
      waitFor("fetching", `${reason}, and ${source.name} sends a copy of its db`),
    );
    try {
      await makeDirectoryWithParents(platform.disk, this.#layout.snapDir);
      const hasArrived = await receiveDatabase(run, local, source.id, copyPath);
      if (!hasArrived) return `The db of ${source.name} has not arrived`;
      const install = await examination.checkCopy();
      if (typeof install === "string") return `The db of ${source.name} is of no use: ${install}`;
      await this.#replaceFiles(
        "fetch",
        `${reason}, and db is replaced by that of ${source.name}`,
        install,
      );
      return undefined;
    } finally {
      // A failure is harmless: either the copy was installed, or the next start removes it.
      await platform.disk.removeFile(copyPath).catch(() => undefined);
    }
  }

  /**
   * Runs a repair that moves the old files to a new directory `member.damaged-TIME`. That directory
   * is created first, so that the repair is counted even if the process dies during it.
   */
  async #replaceFiles(
    action: Replacement,
    reason: string,
    replace: (move: MoveAside) => Promise<void>,
  ): Promise<void> {
    const { platform, journal } = this.#context;
    const { disk, clock } = platform;
    const layout = this.#layout;
    const suffix = nextSuffix("damaged", clock.wallNow(), await listDirectoriesAside(disk, layout));
    journal.onAction(
      "repair",
      action,
      `${reason}. The old files are moved to ${layout.memberDir}${suffix}`,
    );
    await makeDirectoryWithParents(disk, layout.memberDir + suffix);
    await replace((path) => moveOneAside(disk, layout, suffix, path));
    await deleteOldestAside(disk, layout);
  }
}
