/**
 * Runs the concurrent puts of `check`, and computes their statistics. Each client has at most one
 * put in flight, so the number of clients limits the concurrency.
 */
import { randomBytes } from "node:crypto";
import type { Client } from "../../../client/client.ts";
import { concatBytes } from "../../../base/binary/bytes.ts";
import { describeError } from "../../../base/errors.ts";
import { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CommandIo } from "../../io/command-io.ts";
import type { Pace } from "./pace.ts";

const RANDOM_KEY_BYTES = 8;

/** The statistics of a load. Puts that have failed count only in `errors`. */
export interface LoadFigures {
  /** The number of puts per second. */
  readonly perSecond: number;
  /** The duration of the slowest put, in seconds. */
  readonly slowest: number;
  /** The standard deviation of the puts' durations, in seconds. */
  readonly deviation: number;
  /** The number of failed puts by the error's text. */
  readonly errors: ReadonlyMap<string, number>;
}

/** What each put writes. */
export interface PutShape {
  readonly prefix: Uint8Array;
  /** The length of a key after its prefix. */
  readonly keyBytes: number;
  readonly valueBytes: number;
}

/**
 * Sends puts for as long as `pace` allows, and waits until all have ended.
 *
 * @param onPut is called after each put, whether or not it has succeeded
 */
export async function runLoad(
  clients: readonly Client[],
  pace: Pace,
  shape: PutShape,
  { now }: Pick<CommandIo, "now">,
  onPut: () => void = () => undefined,
): Promise<LoadFigures> {
  const durations: number[] = [];
  const errors = new Map<string, number>();
  const value = new Uint8Array(shape.valueBytes);
  const startedAt = now();

  const runClient = async (client: Client): Promise<void> => {
    while (await pace()) {
      const request = { ...PutRequest.create(), key: randomKey(shape), value };
      const putStartedAt = now();
      try {
        await client.put(request, { timeoutMs: Number.POSITIVE_INFINITY });
        durations.push((now() - putStartedAt) / 1000);
      } catch (error) {
        const text = describeError(error);
        errors.set(text, (errors.get(text) ?? 0) + 1);
      }
      onPut();
    }
  };

  await Promise.all(clients.map(runClient));
  return figuresOf(durations, errors, (now() - startedAt) / 1000);
}

/** Returns a new key: the prefix, some random bytes, and zeros up to the full length. */
function randomKey({ prefix, keyBytes }: PutShape): Uint8Array {
  return concatBytes([
    prefix,
    randomBytes(RANDOM_KEY_BYTES),
    new Uint8Array(keyBytes - RANDOM_KEY_BYTES),
  ]);
}

/**
 * Computes the statistics of a load.
 *
 * @param durations the duration of each successful put, in seconds
 * @param tookSeconds the time from the start of the first put to the end of the last put
 */
export function figuresOf(
  durations: readonly number[],
  errors: ReadonlyMap<string, number>,
  tookSeconds: number,
): LoadFigures {
  const count = durations.length;
  const average = durations.reduce((total, duration) => total + duration, 0) / count;
  const squaredDeviations = durations.reduce(
    (total, duration) => total + (duration - average) ** 2,
    0,
  );
  return {
    perSecond: count / tookSeconds,
    slowest: durations.reduce((longest, duration) => Math.max(longest, duration), 0),
    deviation: Math.sqrt(squaredDeviations / count),
    errors,
  };
}
