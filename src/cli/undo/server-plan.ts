/**
 * The plan of an undo from the history of a running server. It reads the keys below the prefix
 * before the first revision, after the last one, and now. So it needs no file, and no permission
 * for other keys. The changes wait in a spool, each as two pairs behind this head:
 *
 *     the key's mod revision now (float64) | bytes of the pair before, and of the pair after (uint32; 0 for none)
 */
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { ServerKeyValues } from "../../tools/database-view/server-key-values.ts";
import { type Match, matchSorted } from "../../tools/import/matches.ts";
import { Spool, type TemporaryDirectory } from "../../tools/import/spool.ts";
import type { KeyAndValue } from "../../tools/key-files/key-value.ts";
import type { KeyChange, KeyState, Points } from "../../tools/undo/timeline.ts";
import type { UndoPlan } from "./report.ts";
import type { Selection } from "./selection-flags.ts";

const HEAD_BYTES = 16;
const NOTHING = new Uint8Array(0);

/** A key that the revisions have changed. */
interface Changed extends KeyAndValue {
  readonly match: Match<KeyValue, KeyValue>;
}

/** The revisions and the keys to undo. */
export interface ServerPlanRequest extends Pick<Selection, "prefix" | "isWholeKey"> {
  readonly url: string;
  readonly points: Points | undefined;
}

/** Calls `visit` with the plan, which is valid until that has ended. @throws ReplayError, RpcError */
export async function visitServerPlan(
  temporary: TemporaryDirectory,
  client: Client,
  { url, points, prefix, isWholeKey }: ServerPlanRequest,
  visit: (plan: UndoPlan) => Promise<void>,
): Promise<void> {
  const server = await ServerKeyValues.open(client, url, { prefix });
  const [first, last] = revisionsOf(points, server);
  const spool = new Spool(temporary);
  try {
    await fill(spool, server, prefix, first, last);
    const isWanted = ({ key }: KeyChange): boolean => !isWholeKey || key.length === prefix.length;
    await visit({
      from: { index: undefined, revision: first },
      to: { index: undefined, revision: last },
      rejection: undefined,
      isIncomplete: false,
      gap: undefined,
      newestRevision: server.revision,
      warnings: [],
      isCreation: ({ createRevision }) => createRevision >= first,
      newestStateOf: () => "unknown",
      stages: () => [changesIn(spool, first, last).filter(isWanted)],
      *outlines() {
        yield* changesIn(spool, first, last).filter(isWanted);
      },
    });
  } finally {
    await spool.close();
  }
}

function revisionsOf(
  points: Points | undefined,
  { name, revision: newest }: ServerKeyValues,
): [number, number] {
  const to = points?.to === "end" ? { revision: newest } : points?.to;
  const [first, last] = [points?.from, to].map((point) =>
    point && "revision" in point ? point.revision : 0,
  );
  if (first! >= 2 && first! <= last! && last! <= newest) return [first!, last!];
  const detail = `${name} is at revision ${newest}: name revisions from 2 up to that one, the earlier one first`;
  throw new ReplayError("REPLAY_NOT_REACHED", detail);
}

async function fill(
  spool: Spool,
  server: ServerKeyValues,
  prefix: Uint8Array,
  first: number,
  last: number,
): Promise<void> {
  async function* changed(): AsyncGenerator<readonly Changed[]> {
    const [before, after] = [
      server.keyValues({ prefix, revision: first - 1 }),
      server.keyValues({ prefix, revision: last }),
    ];
    for await (const matches of matchSorted(before, after)) {
      const found = matches.filter(({ a, b }) => a?.modRevision !== b?.modRevision);
      if (found.length > 0) {
        yield found.map((match) => ({ key: match.key, value: match.a?.value ?? NOTHING, match }));
      }
    }
  }
  try {
    for await (const matches of matchSorted(changed(), server.keyValues({ prefix }))) {
      for (const { a: change, b: now } of matches) {
        if (change === undefined) continue;
        const [before, after] = [change.match.a, change.match.b].map((pair) =>
          pair ? KeyValue.encode(pair).finish() : NOTHING,
        );
        const head = Buffer.alloc(HEAD_BYTES);
        head.writeDoubleLE(now?.modRevision ?? 0, 0);
        head.writeUInt32LE(before!.length, 8);
        head.writeUInt32LE(after!.length, 12);
        for (const bytes of [head, before!, after!]) spool.append(bytes);
      }
      await spool.spillIfNeeded();
    }
    await spool.seal();
  } catch (cause) {
    if (!(cause instanceof RpcError) || !cause.text.endsWith("has been compacted")) throw cause;
    const detail = `${server.name} has compacted revision ${first - 1}: in place of its URL, name a member's data directory or a backup`;
    throw new ReplayError("REPLAY_NOT_REACHED", detail, { cause });
  }
}

function* changesIn(spool: Spool, first: number, last: number): Generator<KeyChange> {
  let offset = 0;
  const next = (length: number): Buffer => {
    offset += length;
    return spool.read(offset - length, length);
  };
  const maybePair = (length: number): KeyValue | undefined =>
    length === 0 ? undefined : KeyValue.decode(next(length));
  while (offset < spool.size) {
    const head = next(HEAD_BYTES);
    const [now, before, after] = [
      head.readDoubleLE(0),
      maybePair(head.readUInt32LE(8)),
      maybePair(head.readUInt32LE(12)),
    ];
    yield {
      key: (before ?? after)!.key,
      before: stateOf(before),
      after: stateOf(after),
      steps: { first, last },
      isChangedLater: now !== (after?.modRevision ?? 0),
      newestRevision: now === 0 ? undefined : now,
    };
  }
}

function stateOf(pair: KeyValue | undefined): KeyState {
  if (pair === undefined) return "missing";
  const { value, lease, modRevision: revision } = pair;
  return { value, valueBytes: value.length, lease, revision, doubt: undefined };
}
