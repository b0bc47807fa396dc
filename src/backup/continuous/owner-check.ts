/**
 * Finds out through the bucket whether the cluster that owns a backup still runs.
 *
 * An idle cluster uploads nothing, so a quiet backup does not show that its owner is gone. Instead,
 * a process that wants the backup writes a question with a random ID (`OwnerProbe`). The owner
 * polls for questions, copies each into an answer, and removes the question (`OwnerResponder`). An
 * answer therefore proves that the owner ran after the question was written, whatever the clocks
 * say. An idle owner only reads, which costs far less than writing a heartbeat.
 *
 * An asker may have the owner's cluster ID, as a clone does, or a member that is forced into a new
 * cluster. The other members of its own cluster would then take the question for theirs, and answer
 * it. So such an asker accepts only the answer of a leader: its own cluster has no other leader.
 *
 * The bucket has one object for the question and one for the answer, so several askers replace each
 * other's questions. An asker then waits for the answer to the newer question.
 */
import { hexOfBytes } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import type { Timer } from "../../base/platform/clock.ts";
import {
  type Addressee,
  OWNER_POLL_MS,
  OWNER_SILENT_MS,
  type OwnerReply,
} from "../service/contract.ts";
import { BackupError } from "../service/errors.ts";
import type { BackupDependencies } from "./dependencies.ts";
import { ANSWER_KEY, QUESTION_KEY } from "./format/keys.ts";
import { decodeOwnerQuestion, UNKNOWN_CLUSTER, type OwnerQuestion } from "./format/records.ts";
import type { ObjectStore } from "./object-store.ts";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "./reading/objects.ts";

const QUESTION_ID_BYTES = 16;

/** The question for whose answer a probe waits. */
interface OpenQuestion {
  readonly id: string;
  /** For how long the bucket had shown the question without an answer, as of `checkedAt`. */
  readonly silentMs: number;
  /**
   * When the question was last known to be in the bucket, on the monotonic clock. It is `Infinity`
   * during the question's write and after a failed request, so that the count begins anew.
   */
  readonly checkedAt: number;
  /** The ID of the answer that the bucket had at that check, or "" if it had no answer. */
  readonly lastAnswerId?: string;
}

/** What one call of `OwnerProbe.ask` has read from the bucket. */
interface Poll {
  /** When the call began, on the monotonic clock. */
  readonly startedAt: number;
  readonly question: OwnerQuestion | undefined;
  readonly answer: OwnerQuestion | undefined;
}

/** Asks, for one process, whether the backup's owner still runs. */
export class OwnerProbe {
  readonly #dependencies: BackupDependencies;
  #openQuestion: OpenQuestion | undefined;
  /**
   * The ID of a question whose write has not succeeded. Until it does, the question and the answer
   * in the bucket may be from before this process started.
   */
  #unwrittenId: string | undefined;

  constructor(dependencies: BackupDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether this process waits for the answer to this question. */
  isOwn({ id }: OwnerQuestion): boolean {
    return id === this.#openQuestion?.id;
  }

  /**
   * Polls once for the answer to the open question, or writes a new question. It does not wait for
   * the owner. The caller repeats it until there is an answer, or the silence is long enough.
   *
   * @param isNew whether an answer to an earlier question no longer counts
   * @throws BackupError
   */
  async ask(to: Addressee, isNew: boolean): Promise<OwnerReply> {
    const { store, clock, random } = this.#dependencies;
    const startedAt = clock.now();
    const asked = this.#maybeQuestionToContinue(to, isNew);
    try {
      if (asked !== undefined && asked.id !== this.#unwrittenId) {
        // The question is read first, because the owner removes it after it has answered.
        const question = await maybeQuestion(store, QUESTION_KEY);
        const answer = await maybeQuestion(store, ANSWER_KEY);
        const reply = this.#onPoll(to, isNew, asked, { startedAt, question, answer });
        if (reply !== undefined) return reply;
      }

      // The bucket has no question that this probe could wait on, so write one.
      const id = hexOfBytes(random.bytes(QUESTION_ID_BYTES));
      this.#openQuestion = { id, silentMs: 0, checkedAt: Infinity };
      this.#unwrittenId = id;
      const question: OwnerQuestion = { id, ...to };
      await writeRecord(store, QUESTION_KEY, question).catch(explainDeniedQuestion);
      this.#unwrittenId = undefined;
      this.#openQuestion = { id, silentMs: 0, checkedAt: clock.now() };
      return { answeredBy: undefined, silentMs: 0 };
    } catch (error) {
      // The bucket may fail for the owner, too, so the silence so far proves nothing.
      if (this.#openQuestion !== undefined) {
        this.#openQuestion = { id: this.#openQuestion.id, silentMs: 0, checkedAt: Infinity };
      }
      throw error;
    }
  }

  /** Drops the open question, so that the next call of `ask` writes a new question. */
  forget(): void {
    this.#openQuestion = undefined;
  }

  /** Returns the open question if `ask` may go on waiting for its answer. */
  #maybeQuestionToContinue(to: Addressee, isNew: boolean): OpenQuestion | undefined {
    if (!isNew) return this.#openQuestion;
    // A member that has waited out the silence before its start does not wait again before it
    // uploads. Its clients' writes would have no backup meanwhile.
    const hasWaited = (this.#openQuestion?.silentMs ?? 0) >= OWNER_SILENT_MS;
    return to.needsLeader && hasWaited ? this.#openQuestion : undefined;
  }

  /** Returns the reply that follows from a poll, or undefined if a new question is needed. */
  #onPoll(to: Addressee, isNew: boolean, asked: OpenQuestion, poll: Poll): OwnerReply | undefined {
    const { question, answer } = poll;
    // Another member may have replaced the question. That question is newer, so an answer to it
    // proves just as much.
    const isUsable = question !== undefined && isUsableFor(to, question);
    const isAnswered =
      answer !== undefined && (answer.id === asked.id || (isUsable && answer.id === question.id));

    if (isAnswered) {
      const lacksLeader = to.needsLeader && answer.by === "member";
      if (isNew || lacksLeader) return undefined;
      this.forget();
      // An answer that does not say who gave it counts as a leader's, so that a backup in use is
      // never taken.
      return { answeredBy: answer.by ?? "leader", silentMs: 0 };
    }

    if (!isUsable) return undefined;
    if (isNew && question.id !== asked.id) return undefined;
    return { answeredBy: undefined, silentMs: this.#countSilence(asked, question.id, poll) };
  }

  /** Makes `id` the open question, and returns for how long the owner has been silent. */
  #countSilence(asked: OpenQuestion, id: string, { startedAt, answer }: Poll): number {
    const lastAnswerId = answer?.id ?? "";
    // A replaced question does not reset the count while nobody gets an answer. So the first
    // process to ask keeps its head start.
    const isNobodyAnswered = id === asked.id || lastAnswerId === asked.lastAnswerId;
    const isSameSilence = asked.checkedAt <= startedAt && isNobodyAnswered;
    if (!isSameSilence) {
      const checkedAt = this.#dependencies.clock.now();
      this.#openQuestion = { id, silentMs: 0, checkedAt, lastAnswerId };
      return 0;
    }

    // A long time between two polls may hide an outage of the bucket, so it counts only in part.
    const silentMs = asked.silentMs + Math.min(startedAt - asked.checkedAt, OWNER_POLL_MS);
    this.#openQuestion = { id, silentMs, checkedAt: startedAt, lastAnswerId };
    return silentMs;
  }
}

/**
 * Whether an asker can wait on a question that another process may have written. That requires that
 * every member which would answer the asker's own question answers this question, too.
 */
function isUsableFor(to: Addressee, question: OwnerQuestion): boolean {
  if (question.clusterId !== to.clusterId) return false;
  return to.needsLeader || question.needsLeader !== true;
}

/** The cluster for which a member answers. */
export interface Owner {
  readonly clusterId: string;
  /** Whether the member answers as that cluster's leader. */
  readonly isLeader: boolean;
}

/** Answers the questions to a member's cluster, from its construction until `stop`. */
export class OwnerResponder {
  readonly #dependencies: BackupDependencies;
  readonly #probe: OwnerProbe;
  readonly #maybeOwner: () => Owner | undefined;
  readonly #timer: Timer;
  /** The ID of the last question that this member has answered. */
  #answeredId: string | undefined;

  /**
   * @param probe the probe of the same process, by which the responder knows its own questions
   * @param maybeOwner returns undefined while this member does not speak for the backup's owner
   */
  constructor(
    dependencies: BackupDependencies,
    probe: OwnerProbe,
    maybeOwner: () => Owner | undefined,
  ) {
    this.#dependencies = dependencies;
    this.#probe = probe;
    this.#maybeOwner = maybeOwner;
    // A silent owner loses its backup, so no failed or hung request may delay the next poll. A
    // failure is only logged for debugging, because the writer reports a failing bucket.
    this.#timer = dependencies.clock.every(OWNER_POLL_MS, () => {
      this.#poll().catch((error: unknown) =>
        dependencies.log.debug("cannot respond to questions to the backup's owner", {
          error: describeError(error),
        }),
      );
    });
  }

  stop(): void {
    this.#timer.cancel();
  }

  async #poll(): Promise<void> {
    const { store, log } = this.#dependencies;
    if (this.#maybeOwner() === undefined) return;
    const question = await maybeQuestion(store, QUESTION_KEY);

    // Check the member's state again, since a state from before the read could be older than the
    // question.
    const owner = this.#maybeOwner();
    if (owner === undefined || question === undefined || question.id === this.#answeredId) return;
    const isOwnQuestion = this.#probe.isOwn(question);
    if (!mustAnswer(owner, question, isOwnQuestion)) return;

    if (isOwnQuestion) this.#probe.forget();
    await writeRecord(store, ANSWER_KEY, { ...question, by: owner.isLeader ? "leader" : "member" });
    this.#answeredId = question.id;

    // A question for a leader gets no warning, because a member of this cluster may have left it.
    if (question.needsLeader !== true) {
      log.warn(
        "an empty or restored member wanted this cluster's backup, and was told that the cluster still runs: check who else has this backup URL",
        { url: store.url },
      );
    }
    await store.remove([QUESTION_KEY]);
  }
}

/** Whether a question is addressed to a member that speaks for `owner`. */
function mustAnswer(owner: Owner, question: OwnerQuestion, isOwnQuestion: boolean): boolean {
  const asksThisCluster = question.clusterId === owner.clusterId;
  const asksAnyCluster = question.clusterId === UNKNOWN_CLUSTER && !isOwnQuestion;
  if (!asksThisCluster && !asksAnyCluster) return false;
  if (question.needsLeader !== true) return true;
  return owner.isLeader && !isOwnQuestion;
}

/**
 * Rethrows the failure of a question's write, with advice if the write was denied. A bucket with a
 * lock or a retention policy may accept new objects, and still deny the question, which is the only
 * object that a start must replace.
 */
function explainDeniedQuestion(error: unknown): never {
  if (!(error instanceof BackupError) || error.code !== "BACKUP_DENIED") throw error;
  throw new BackupError(
    error.code,
    `the backup storage cannot carry the question whether the backup's owner still runs: ${error.detail}. ` +
      "If the bucket has a lock or a retention policy, remove it: a backup must replace and delete objects",
  );
}

/** Reads the question or the answer. A damaged object counts as missing. */
function maybeQuestion(store: ObjectStore, key: string): Promise<OwnerQuestion | undefined> {
  return maybeRecord(store, key, decodeOwnerQuestion).catch(undefinedIfUnreadable);
}
