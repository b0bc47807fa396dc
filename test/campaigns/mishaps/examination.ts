/** Examines one damaged directory: the verdict, the start, and each way out. */
import { rmSync } from "node:fs";
import { CodedError } from "../../../src/base/errors.js";
import { computeMemberId, memberIdText } from "../../../src/storage/membership/index.js";
import { identityOf, ownerOf } from "../../../src/tools/doctor/judge.js";
import { peerUrl } from "../../support/servers.js";
import type { Case } from "./case.js";
import { diagnose, repair, type Diagnosis, type DoctorReport, type WayOut } from "./diagnosis.js";
import { evidenceIn, type Evidence } from "./evidence.js";
import { copyTree, listing } from "./files.js";
import { changesLeader, errorsOfLoss, errorsOfVerdict, faultsOf, isRejectedForOldFiles } from "./judge.js";
import type { CommandShell } from "./shell.js";
import { asOwner, start, type Companions, type Outcome, type StartOptions } from "./start.js";

/** The default of `--initial-cluster-token`. */
const TOKEN = "etcd-cluster";

/** The result of one case. */
export interface Result {
  /** The verdict and what the start did, in a few words. */
  readonly result: string;
  readonly faults: readonly string[];
}

/** Whether to run the commands of a way out. */
export type ChooseWay = (report: DoctorReport, way: WayOut) => boolean;

export class Examination {
  readonly #subject: Case;
  readonly #companions: Companions | undefined;
  readonly #shell: CommandShell;
  readonly #chooseWay: ChooseWay;
  readonly #faults: string[] = [];
  #hasServed = false;
  #isRepeated = false;
  /** Whether a command has replaced the member, so that the cluster is another one than before. */
  hasReplacedMember = false;
  /** Number of ways out that were run in a shell. */
  ways = 0;

  constructor(subject: Case, companions: Companions | undefined, shell: CommandShell, chooseWay: ChooseWay) {
    this.#subject = subject;
    this.#companions = companions;
    this.#shell = shell;
    this.#chooseWay = chooseWay;
  }

  async run(): Promise<Result> {
    const subject = this.#subject;
    const evidence = await evidenceIn(subject);
    const diagnosis = await this.#diagnose();
    this.#keep();
    if (!(diagnosis instanceof CodedError) && hasLogOfAnother(subject, diagnosis)) {
      // Its start would be that of a member that is running. `doctor` says whose directory it is; nothing else in it is wrong.
      return { result: "doctor names another member as the owner", faults: this.#faults };
    }
    const outcome = await this.#start();
    this.#faults.push(...faultsOf(subject, outcome));
    if (diagnosis instanceof CodedError) {
      if (outcome.kind === "serves") this.#faults.push(`doctor fails with ${diagnosis.message}; the start succeeds`);
      return { result: `doctor ${diagnosis.code}, start ${describe(outcome)}`, faults: this.#faults };
    }
    this.#faults.push(...errorsOfVerdict(subject, diagnosis.report, evidence, outcome));
    const repaired = diagnosis.verdict.recovery === undefined ? undefined : await this.#repair(diagnosis, evidence);
    const after = repaired === undefined ? "" : `, repaired: ${repaired}`;
    const { report } = diagnosis;
    for (const way of report.waysOut.filter(({ commands }) => commands.length > 0)) {
      if (!this.hasReplacedMember && this.#chooseWay(report, way)) await this.#follow(way, evidence);
    }
    return { result: `${diagnosis.report.verdict}, start ${describe(outcome)}${after}`, faults: this.#faults };
  }

  /**
   * Starts the member. If it has served in this case before, the leader has seen newer entries from it than are in the restored directory, so
   * another one is elected.
   */
  async #start(options: StartOptions = {}): Promise<Outcome> {
    if (this.#hasServed && !this.hasReplacedMember) await this.#companions?.forget();
    const outcome = await start(this.#subject, this.#companions, options);
    this.#hasServed ||= outcome.kind === "serves";
    return outcome;
  }

  /** Removes the directory, or leaves it in its damaged state. */
  clear(isKept: boolean): void {
    if (isKept) this.#restore();
    else rmSync(this.#subject.folder, { recursive: true, force: true });
    rmSync(`${this.#subject.folder}.kept`, { recursive: true, force: true });
  }

  async #diagnose(): Promise<Diagnosis | CodedError<string>> {
    const { folder, dataDir, walDir, isOwned } = this.#subject;
    const before = listing(folder);
    const diagnosis = await asOwner(isOwned, async () => diagnose(dataDir, walDir));
    if (listing(folder) !== before) this.#faults.push("doctor changed the directory");
    return diagnosis;
  }

  /** Keeps a copy of the damaged directory. */
  #keep(): void {
    const { folder } = this.#subject;
    rmSync(`${folder}.kept`, { recursive: true, force: true });
    copyTree(folder, `${folder}.kept`);
  }

  /** Restores the damaged directory at the same path. */
  #restore(): void {
    const { folder } = this.#subject;
    rmSync(folder, { recursive: true });
    copyTree(`${folder}.kept`, folder);
  }

  /** Runs the commands of a way out, and starts the member. */
  async #follow(way: WayOut, evidence: Evidence): Promise<void> {
    const subject = this.#subject;
    const who = `"${way.commands.join("; ")}"`;
    this.#restore();
    this.ways++;
    const joins = way.commands.some((command) => command.includes(" member add "));
    this.hasReplacedMember = way.commands.some((command) => command.includes(" member remove "));
    const error = await this.#shell.run(way.commands, subject.folder);
    if (error !== undefined) {
      this.#faults.push(`${who} fails: ${error}`);
      return;
    }
    if (way.title.endsWith("check it again") && !this.#isRepeated) {
      // The files can be read now, and may have other damage: the new verdict must be true, too.
      this.#isRepeated = true;
      await this.run();
      return;
    }
    if (way.title.includes("while the other members are stopped")) await this.#companions?.forget(); // they would elect anew
    const outcome = await this.#start({ joins });
    this.#faults.push(...faultsOf(subject, outcome).map((fault) => `after ${who}: ${fault}`));
    if (outcome.kind === "refuses") {
      if (evidence.newest < subject.origin.history.index && outcome.code === "RAFT_LOG_LOST" && subject.isRemembered)
        return;
      this.#faults.push(`after ${who} the start fails: ${outcome.code}: ${outcome.detail}`);
    } else if (outcome.kind === "serves") {
      this.#faults.push(...errorsOfLoss(who, subject, lossOf(way), evidence, outcome));
    }
  }

  /** `doctor --fix`: the directory must be sound afterwards, and serve what was promised. */
  async #repair(diagnosis: Diagnosis, evidence: Evidence): Promise<string> {
    const subject = this.#subject;
    this.#restore();
    try {
      await repair(diagnosis);
    } catch (error) {
      this.#faults.push(`doctor --fix failed: ${String(error)}`);
      return "failed";
    }
    const after = await diagnose(subject.dataDir, subject.walDir);
    if (after instanceof CodedError || !after.report.starts || after.report.lost !== null) {
      const verdict = after instanceof CodedError ? after.message : `${after.report.verdict}, ${after.report.code}`;
      this.#faults.push(`after doctor --fix, doctor says: ${verdict}`);
    }
    if (changesLeader(diagnosis.report)) await this.#companions?.forget();
    const outcome = await this.#start();
    this.#faults.push(...faultsOf(subject, outcome).map((fault) => `after doctor --fix: ${fault}`));
    if (outcome.kind === "serves") {
      this.#faults.push(...errorsOfLoss("doctor --fix", subject, diagnosis.report.lost, evidence, outcome));
    } else if (outcome.kind === "refuses" && !isRejectedForOldFiles(subject, diagnosis.report, evidence, outcome)) {
      this.#faults.push(`after doctor --fix the start fails: ${outcome.code}: ${outcome.detail}`);
    }
    return describe(outcome);
  }
}

function hasLogOfAnother({ origin, member }: Case, { facts }: Diagnosis): boolean {
  const seat = origin.seats[member]!;
  if (origin.seats.length > 1) {
    const name = ownerOf(facts)?.name;
    return name !== undefined && name !== seat.name;
  }
  // In a cluster of one, db or a snapshot shows that the log is another's.
  if (facts.db.state !== "missing" || facts.snapshots.length > 0 || facts.log.state === "missing") return false;
  return identityOf(facts).member !== memberIdText(computeMemberId([peerUrl(seat)], TOKEN));
}

function describe(outcome: Outcome): string {
  if (outcome.kind === "serves") return `serves revision ${outcome.seen.revision}`;
  return outcome.kind === "refuses" ? outcome.code : "an error without a code";
}

/** The loss that a way out states in words, such as `entries 12 to 17`. */
function lossOf({ loses }: WayOut): DoctorReport["lost"] {
  if (loses === null) return null;
  const found = /^entr(?:y|ies) (\d+)(?: to (\d+))?$/.exec(loses);
  if (found === null) return { entries: null, reason: loses };
  const low = Number(found[1]);
  return { entries: { low, high: Number(found[2] ?? low) }, reason: loses };
}
