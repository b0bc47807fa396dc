/**
 * Before `walnut undo` writes, it checks here that the cluster has the same history as the source,
 * such as a backup, from which the old values were read. So the values of staging never end up in
 * production.
 *
 * The cluster ID does not prove that. It is a hash of the initial peer URLs and the token, so two
 * clusters that were started with the defaults have the same ID. But two clusters hardly ever have
 * the same value under the same key at the same revision. So a few keys are read from the cluster,
 * at revisions for which the source knows their state.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Plan } from "./plan.ts";
import type { PutBackServer } from "./put-back.ts";
import type { KeyChange, KeyState } from "./key-history.ts";

/**
 * This many keys are compared from the plan, which lists the keys to put back. If that proves
 * nothing, as many of the cluster's first keys are compared.
 */
const SAMPLE_KEYS = 10;

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

export type HistoryVerdict =
  /** The cluster agrees with the source, or there is nothing that an undo could harm. */
  | { readonly kind: "same" }
  /** The cluster has not reached a revision that the source has. */
  | { readonly kind: "behind"; readonly revision: number }
  /** The cluster and the source disagree about this key at this revision. */
  | { readonly kind: "different"; readonly key: Uint8Array; readonly revision: number }
  /** No key could be compared, because of a compaction, later changes or missing permissions. */
  | { readonly kind: "unproven" };

/**
 * The part of a plan that the check needs. `gap` is undefined if the plan's states are exact, as
 * after a replay of the log. Otherwise they were deduced from an incomplete log, and may be wrong.
 */
type Source = Pick<Plan, "gap" | "newestRevision" | "stages" | "newestStateOf">;
type Server = Pick<PutBackServer, "txn">;

/** The state that the source has for a key at one revision. */
interface ExpectedState {
  readonly revision: number;
  readonly state: KeyState;
}

/** The key-values of a range, or why the cluster does not have the requested revision. */
type ReadResult = readonly KeyValue[] | "compacted" | "future";

type Agreement = "agrees" | "differs" | "undecided";

/**
 * Compares a sample of keys in the cluster and in the source. One difference decides against the
 * cluster. Without a difference, one agreement decides for it.
 *
 * @throws the errors of the server
 */
export async function compareHistories(server: Server, source: Source): Promise<HistoryVerdict> {
  const changes = Iterator.from(source.stages())
    .flatMap((stage) => stage)
    .take(SAMPLE_KEYS)
    .toArray();
  if (changes.length === 0) return { kind: "same" };

  // The keys of the plan come first, because the user may have no permission for any other keys.
  let isConfirmed = false;
  for (const change of changes) {
    const { key } = change;
    for (const { revision, state } of expectedStatesOf(change, source)) {
      const result = await readRange(server, { key, revision });
      if (result === "future") return { kind: "behind", revision };
      if (result === "compacted") continue;

      const agreement = compareExactState(state, result[0]);
      if (agreement === "differs") return { kind: "different", key, revision };
      if (agreement === "agrees") isConfirmed = true;
    }
  }
  if (isConfirmed) return { kind: "same" };
  return compareFirstKeys(server, source, changes[0]!.key);
}

/**
 * Compares the cluster's first keys with their states at the end of the source. This works even
 * after a compaction, for the keys that have not changed since that end.
 *
 * @param permittedKey a key that the user may read
 */
async function compareFirstKeys(
  server: Server,
  source: Source,
  permittedKey: Uint8Array,
): Promise<HistoryVerdict> {
  const { gap, newestRevision } = source;

  // Read at the source's last revision if the cluster still has it. Otherwise read at revision 0,
  // which means the current revision.
  const probe = await readRange(server, { key: permittedKey, revision: newestRevision ?? 0 });
  const isEndCompacted = probe === "compacted";
  const revision = isEndCompacted ? 0 : (newestRevision ?? 0);
  const range = { ...ALL_KEYS, revision, limit: SAMPLE_KEYS };
  const result = await readRange(server, range).catch(tolerateDenial);
  const keyValues = typeof result === "string" ? [] : result;

  const compareState = gap === undefined ? compareExactState : compareDeducedState;
  let isConfirmed = false;
  for (const keyValue of keyValues) {
    const { key, modRevision } = keyValue;
    const isNewerThanSource = modRevision > (newestRevision ?? Infinity);
    if (isNewerThanSource) continue;

    const agreement = compareState(source.newestStateOf(key), keyValue);
    if (agreement === "differs") return { kind: "different", key, revision: modRevision };
    if (agreement === "agrees") isConfirmed = true;
  }

  // The requests to undo may have deleted every key, and then no key is left to compare. A denied
  // read does not show that, and neither does a read at a later revision than the source's end.
  const hasNoKeys = result !== "denied" && keyValues.length === 0 && !isEndCompacted;
  return { kind: isConfirmed || hasNoKeys ? "same" : "unproven" };
}

/** Lists the revisions at which a key of the plan is read, each with the state in the source. */
function expectedStatesOf(change: KeyChange, source: Source): ExpectedState[] {
  const { key, before, after, steps } = change;
  const { gap, newestRevision } = source;
  const isReplayed = gap === undefined;
  const states: ExpectedState[] = [];

  // Even if the state is unknown, this read shows whether the cluster has reached the revision.
  if (newestRevision !== undefined) {
    const state = isReplayed ? source.newestStateOf(key) : "unknown";
    states.push({ revision: newestRevision, state });
  }

  if (isReplayed) {
    // If the log was replayed, `steps` has the cluster's own revisions.
    states.push({ revision: steps.first - 1, state: before });
    states.push({ revision: steps.last, state: after });
    return states;
  }

  // Otherwise the values were deduced (`deduced/deduce.ts`). Such a value can be relied on only at
  // the revision that wrote it.
  const isCertain = typeof before !== "string" && before.doubt === undefined;
  if (isCertain && before.revision !== undefined) {
    states.push({ revision: before.revision, state: before });
  }
  return states;
}

/** Compares a state that is certain. If the key is missing on both sides, that proves nothing. */
function compareExactState(state: KeyState, keyValue: KeyValue | undefined): Agreement {
  if (state === "unknown") return "undecided";
  if (state === "missing") return keyValue === undefined ? "undecided" : "differs";
  const isEqual =
    keyValue !== undefined &&
    keyValue.modRevision === state.revision &&
    equalBytes(keyValue.value, state.value);
  return isEqual ? "agrees" : "differs";
}

/**
 * Compares a deduced state, which may be outdated or lack its revision. So it counts as different
 * only if it is certain and has the same mod revision as the cluster's key-value.
 */
function compareDeducedState(state: KeyState, keyValue: KeyValue): Agreement {
  if (typeof state === "string") return "undecided";
  const isSameRevision = state.revision === keyValue.modRevision;
  if (isSameRevision && state.doubt === undefined) return compareExactState(state, keyValue);

  const mayBeSameRevision = isSameRevision || state.revision === undefined;
  return mayBeSameRevision && equalBytes(state.value, keyValue.value) ? "agrees" : "undecided";
}

async function readRange(server: Server, range: Partial<RangeRequest>): Promise<ReadResult> {
  const request = { $case: "requestRange", value: RangeRequest.create(range) } as const;
  try {
    const { responses } = await server.txn({ compare: [], success: [{ request }], failure: [] });
    const response = responses[0]?.response;
    return response?.$case === "responseRange" ? response.value.kvs : [];
  } catch (error) {
    const message = error instanceof Error ? error.message : "";
    if (message.endsWith("has been compacted")) return "compacted";
    if (message.endsWith("is a future revision")) return "future";
    throw error;
  }
}

/** Turns a denied read into a result, since a user needs permissions only for the plan's keys. */
function tolerateDenial(error: unknown): "denied" {
  if (error instanceof Error && error.message.endsWith("permission denied")) return "denied";
  throw error;
}
