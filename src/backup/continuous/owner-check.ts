/**
 * Finds out through the store whether the cluster that owns a backup still runs. An empty member writes a question with a random ID, and the
 * owner copies it. An answer therefore proves that the owner ran after the question was written, whatever the clocks say. An idle owner only
 * reads, which costs far less than writing a heartbeat.
 */
import { describeError } from "../../base/errors.js";
import type { Timer } from "../../base/platform/index.js";
import { hexOfBytes } from "../../base/text.js";
import { OWNER_POLL_MS, type OwnerReply } from "../service/index.js";
import type { BackupDependencies } from "./dependencies.js";
import { ANSWER_KEY, QUESTION_KEY } from "./format/keys.js";
import { decodeOwnerQuestion, UNKNOWN_CLUSTER, type OwnerQuestion } from "./format/records.js";
import type { ObjectStore } from "./object-store.js";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "./reading/objects.js";

const ID_BYTES = 16;

/** See `BackupService.askOwner`. @throws BackupError */
export async function askOwner(
  { store, random }: BackupDependencies,
  clusterId: string,
  questionId: string | undefined,
): Promise<OwnerReply> {
  if (questionId !== undefined) {
    // In this order, because the owner removes the question after it has answered.
    const [open, answer] = [await maybeQuestion(store, QUESTION_KEY), await maybeQuestion(store, ANSWER_KEY)];
    if (answer?.id === questionId) return { questionId, isAnswered: true };
    // Another member may have replaced the question. Its question is a later one, so an answer to it proves as much.
    if (open?.clusterId === clusterId) return { questionId: open.id, isAnswered: answer?.id === open.id };
  }
  const question: OwnerQuestion = { id: hexOfBytes(random.bytes(ID_BYTES)), clusterId };
  await writeRecord(store, QUESTION_KEY, question);
  return { questionId: question.id, isAnswered: false };
}

/** Answers the questions to a member's cluster, until `stop`. */
export class OwnerResponder {
  readonly #d: BackupDependencies;
  readonly #maybeClusterId: () => string | undefined;
  readonly #timer: Timer;
  #answeredId: string | undefined;

  /** @param maybeClusterId returns undefined while this member does not speak for the backup's owner */
  constructor(d: BackupDependencies, maybeClusterId: () => string | undefined) {
    this.#d = d;
    this.#maybeClusterId = maybeClusterId;
    // Silence gives the backup away, so neither a failure nor a request that hangs delays the next poll. The writer reports a failing store.
    this.#timer = d.clock.every(OWNER_POLL_MS, () => {
      this.#poll().catch((error: unknown) =>
        d.log.debug("cannot answer questions to the backup's owner", { error: describeError(error) }),
      );
    });
  }

  stop(): void {
    this.#timer.cancel();
  }

  async #poll(): Promise<void> {
    const { store, log } = this.#d;
    const clusterId = this.#maybeClusterId();
    if (clusterId === undefined) return;
    const question = await maybeQuestion(store, QUESTION_KEY);
    if (question === undefined || question.id === this.#answeredId) return;
    if (question.clusterId !== clusterId && question.clusterId !== UNKNOWN_CLUSTER) return;
    await writeRecord(store, ANSWER_KEY, question);
    this.#answeredId = question.id;
    log.warn(
      "an empty member wanted to restore this cluster's backup, and was told that the cluster still runs: check who else has this backup URL",
      { url: store.url },
    );
    await store.remove([QUESTION_KEY]);
  }
}

function maybeQuestion(store: ObjectStore, key: string): Promise<OwnerQuestion | undefined> {
  return maybeRecord(store, key, decodeOwnerQuestion).catch(undefinedIfUnreadable);
}
