/**
 * The last part of `walnut undo`: lists the plan, and writes it to the cluster if `--endpoints` is
 * given. The plan has each key that the requests to undo have changed, with its old value. Its keys
 * are written in groups, which are called stages (`tools/undo/plan.ts`).
 */
import { setTimeout as pause } from "node:timers/promises";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { wallNow } from "../../../base/platform/node/real-time.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../client/client.ts";
import { ServerKeyValues } from "../../../readers/database/server-key-values.ts";
import { ServiceAddresses } from "../kubernetes/service-addresses.ts";
import { isMeantToExpire, type UndoPlan } from "../plan.ts";
import { PutBack, type PutBackServer } from "../put-back.ts";
import { deletedSince, type LaterDeletions } from "../server/later-deletions.ts";
import { note } from "../../../cli/print/print.ts";
import { openBar } from "../../../cli/print/progress.ts";
import { withHistoryKept } from "../../../cli/print/full-database.ts";
import { leaseText } from "./key-lines.ts";
import { UndoReport } from "./report.ts";
import type { UndoRequest } from "./request.ts";
import { checkHistory } from "./same-cluster.ts";
import { serviceNotes } from "./service-notes.ts";

/**
 * The pause between two stages of a plan. It lets Kubernetes' controllers see the objects of one
 * stage before the objects of the next stage are written.
 */
const STAGE_PAUSE_MS = 2_000;

/**
 * Lists or writes the plan. Returns false if a key was skipped, or may be missing from the plan.
 *
 * @param writer the client of the cluster to write to, or undefined to only list the plan
 */
export async function carryOut(
  plan: UndoPlan,
  writer: Client | undefined,
  request: UndoRequest,
): Promise<boolean> {
  const report = new UndoReport(plan, request, writer !== undefined);
  if (writer === undefined) {
    await report.listPlan();
    await report.end(undefined);
    return report.isComplete;
  }

  // The check rejects a cluster whose history differs from the source's. A restored cluster also
  // differs from its earlier data directory, so the user may skip the check.
  const server = serverOf(writer);
  if (!request.skipHistoryCheck) await checkHistory(server, plan);

  // The keys of a range of requests are listed first. In JSON, each key gets one line, which has
  // its outcome.
  if (!request.isSingle && !request.json) await report.listPlan();

  const isFromBackup = request.timeline !== undefined;
  const deletedKeys =
    isFromBackup && !request.force ? await maybeDeletedSinceBackup(writer, plan) : undefined;
  const addresses = new ServiceAddresses(plan, {
    force: request.force,
    deleteCreated: request.deleteCreated,
    readPrefix: (prefix) => readPrefix(writer, prefix),
  });
  try {
    await report.end(await writePlan(server, plan, report, request, deletedKeys, addresses));
  } finally {
    // The notes also apply to the Services that were restored before an error.
    for (const text of serviceNotes(addresses, request.force, wallNow())) note(text);
  }
  return report.isComplete;
}

async function* readPrefix(
  client: Client,
  prefix: Uint8Array,
): AsyncGenerator<readonly KeyValue[]> {
  const source = await ServerKeyValues.open(client, "the cluster", { prefix });
  yield* source.keyValues({ prefix });
}

function serverOf(client: Client): PutBackServer {
  return {
    txn: (request) => client.txn(request),
    hasLease: async (ID) => {
      const { TTL } = await client.leaseTimeToLive({ ID, keys: false });
      return TTL >= 0;
    },
  };
}

/**
 * Returns the keys that the cluster has deleted after the end of a backup, with one character for
 * each byte. If they cannot be found, it prints a note and returns undefined.
 */
async function maybeDeletedSinceBackup(
  client: Client,
  { newestRevision }: UndoPlan,
): Promise<ReadonlySet<string> | undefined> {
  const deletions: LaterDeletions =
    newestRevision === undefined
      ? { kind: "unknown", reason: "its last revision is not known" }
      : await deletedSince(client, newestRevision);
  if (deletions.kind === "known") return deletions.keys;
  note(
    `the changes after the end of the backup cannot be read, because ${deletions.reason}. No newer value is overwritten, but a key that was created and deleted again since then comes back`,
  );
  return undefined;
}

/** Writes the stages of the plan, and returns the number of transactions that have changed keys. */
async function writePlan(
  server: PutBackServer,
  plan: UndoPlan,
  report: UndoReport,
  { force, deleteCreated, includeUncertain, notSkipExpired, isSingle }: UndoRequest,
  deletedKeys: ReadonlySet<string> | undefined,
  addresses: ServiceAddresses,
): Promise<number> {
  // The bar needs the number of keys, which is known only if the plan was listed.
  using bar = report.plannedCount === 0 ? undefined : openBar("Writing");
  const putBack = new PutBack(server, {
    force,
    isCreation: deleteCreated ? (current) => plan.isCreation(current) : undefined,
    includeUncertain,
    addresses,
    isDeletedSince: (key) => deletedKeys?.has(latin1FromBytes(key)) === true,
    outlivesLease: (key) => notSkipExpired && (isSingle || !isMeantToExpire(key)),
    onKey: (change, outcome) => report.onKey(change, outcome),
    onMissingLease: (lease) => {
      note(`lease ${leaseText(lease)} does not exist any more: its keys are restored without it`);
    },
    onWritten: () => {
      bar?.show(report.handledCount, report.plannedCount);
      return report.flush();
    },
  });

  try {
    for (const [position, stage] of plan.stages().entries()) {
      if (position > 0 && report.restoredCount > 0) await pause(STAGE_PAUSE_MS);
      await putBack.write(stage);
    }
    return putBack.transactions;
  } catch (error) {
    await report.endAfterError();
    throw withHistoryKept(error, plan.from.revision);
  }
}
