/**
 * Checks the members' records of outcomes: each outcome that a reader believes must be what the
 * model did with that entry. It looks at a disk after each crash, and at the end of the run.
 */
import { isDeepStrictEqual } from "node:util";
import { latin1FromBytes } from "../../src/base/binary/text.ts";
import { layoutOf } from "../../src/storage/data-directory/layout.ts";
import type { Outcome } from "../../src/storage/outcomes/outcome.ts";
import { believedOutcomes } from "../../src/storage/outcomes/test-support/read-all.ts";
import type { KeyValueRequest, KeyValueResponse } from "../check/history.ts";
import type { StateMachine } from "../check/state-machine.ts";
import { SimDisk } from "../disk.ts";
import type { Counts } from "./counts.ts";
import type { EntryMark } from "./durable-log.ts";
import type { Machine } from "./machine.ts";
import { ViolationError } from "./violation.ts";

/** A machine's record and log at one instant. */
interface SeenFiles {
  readonly name: string;
  readonly disk: SimDisk;
  readonly outcomesDir: string;
  readonly entries: readonly (EntryMark & { readonly index: number })[];
}

/** An outcome in the terms of the model, which knows no error codes. */
interface Effects {
  readonly branches: boolean[];
  readonly foundCounts: number[];
  readonly deletedKeys: string[];
}

export class OutcomeWitness {
  readonly #seen: SeenFiles[] = [];

  /** Keeps a copy of a machine's record, because the machine may purge it before the run ends. */
  observe({ name, disk, dataDir, durableLog }: Machine): void {
    const { outcomesDir } = layoutOf(dataDir);
    const copy = new SimDisk();
    for (const [path, size] of disk.sizes()) {
      const isRecordFile = size !== undefined && path.startsWith(outcomesDir);
      if (isRecordFile) copy.writeAll(path, disk.readAll(path));
    }
    const entries = Array.from(durableLog.entries(), ([index, mark]) => ({ ...mark, index }));
    entries.sort((a, b) => a.index - b.index);
    this.#seen.push({ name, disk: copy, outcomesDir, entries });
  }

  async check(model: StateMachine, counts: Counts): Promise<void> {
    for (const { name, disk, outcomesDir, entries } of this.#seen) {
      const believed = await believedOutcomes(disk, outcomesDir, entries);
      for (const [index, outcome] of believed) {
        // The model ends early if it has lost track of the log.
        if (index > model.index) break;
        checkOutcome(name, index, outcome, model);
        counts.add("recorded outcomes compared");
      }
    }
  }
}

function checkOutcome(name: string, index: number, outcome: Outcome, model: StateMachine): void {
  const effects = effectsOf(model, index);
  const found = {
    ...outcome,
    rejection: outcome.rejection !== undefined,
    deletedKeys: outcome.deletedKeys?.map((key) => latin1FromBytes(key)) ?? effects.deletedKeys,
  };

  // The model does not judge the requests that concern the members, or users and roles.
  const { entry, done } = model.resultAt(index);
  const isJudged = entry.kind !== "nothing" && entry.kind !== "auth";
  const expected = {
    ...effects,
    rejection: isJudged ? done.kind === "refused" : found.rejection,
    hasChanges: model.revisionAt(index) > model.revisionAt(index - 1),
    revision: model.revisionAt(index),
  };
  if (isDeepStrictEqual(found, expected)) return;
  throw new ViolationError(
    "recorded-as-applied",
    `${name} has recorded ${JSON.stringify(found)} for entry ${index}, which did ${JSON.stringify(expected)}`,
  );
}

function effectsOf(model: StateMachine, index: number): Effects {
  const { entry, done, response } = model.resultAt(index);
  const effects: Effects = { branches: [], foundCounts: [], deletedKeys: [] };
  const logged = model.changes.find((change) => change.index === index);
  const changes = (logged?.changes ?? []).map((change) =>
    change.kind === "put" ? change.kv : { key: change.key, version: 0 },
  );

  // Each write takes its share from the front of `changes`.
  const addDeletion = (count: number, namesKeys: boolean): void => {
    const keys = changes.splice(0, count).map(({ key }) => key);
    effects.foundCounts.push(count);
    if (!namesKeys) effects.deletedKeys.push(...keys);
  };
  const add = (request: KeyValueRequest, result: KeyValueResponse): void => {
    if (request.kind === "put") {
      effects.foundCounts.push(changes.shift()!.version === 1 ? 0 : 1);
    } else if (request.kind === "delete" && result.kind === "delete") {
      addDeletion(result.deleted, request.end === undefined);
    } else if (request.kind === "txn" && result.kind === "txn") {
      effects.branches.push(result.succeeded);
      const operations = result.succeeded ? request.success : request.failure;
      for (const [i, operation] of operations.entries()) add(operation, result.responses[i]!);
    }
  };

  if (done.kind === "revoked") addDeletion(changes.length, false);
  if (entry.kind === "request" && response !== undefined) add(entry.request, response);
  return effects;
}
