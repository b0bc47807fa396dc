/**
 * Repeats reads and listings while the backup storage says that it is overloaded. A restore needs
 * this, because it must download everything again if it fails. The member that writes the backup
 * does not, because it repeats its failed tasks anyway.
 */
import { BackupError } from "../../service/errors.ts";
import type { ObjectStore } from "../object-store.ts";
import { Retry } from "../retry.ts";

const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 10_000;
/** A request is given up when its pauses add up to this time. */
const TOTAL_PAUSE_MS_MAX = 5 * 60_000;

/** Tells the user why a request must wait, and resolves after `ms`. */
export type Pause = (ms: number, error: BackupError) => Promise<void>;

/** Returns a store that repeats reads and listings. Its other methods are passed through. */
export function retryWhileBusy(
  { store }: { readonly store: ObjectStore },
  pause: Pause,
): ObjectStore {
  return {
    url: store.url,

    async *list(prefix, after) {
      const waitOrThrow = newBackoff(pause);
      // A repeated listing begins again, so it must skip the objects that were already yielded.
      const listedKeys = new Set<string>();
      for (;;) {
        try {
          for await (const object of store.list(prefix, after)) {
            if (listedKeys.has(object.key)) continue;
            listedKeys.add(object.key);
            yield object;
          }
          return;
        } catch (error) {
          await waitOrThrow(error);
        }
      }
    },

    async read(key) {
      const waitOrThrow = newBackoff(pause);
      for (;;) {
        try {
          return await store.read(key);
        } catch (error) {
          await waitOrThrow(error);
        }
      }
    },

    create: (key, bytes) => store.create(key, bytes),
    write: (key, parts, bytesMax) => store.write(key, parts, bytesMax),
    remove: (keys) => store.remove(keys),
    removeUnfinished: (before) => store.removeUnfinished(before),
    close: () => store.close(),
  };
}

/**
 * Returns the handler for the failures of one request. It waits twice as long each time, and throws
 * the error if the storage is not just busy, or if the time is up.
 */
function newBackoff(pause: Pause): (error: unknown) => Promise<void> {
  const retry = new Retry(PAUSE_MS_MIN, PAUSE_MS_MAX);
  let waitedMs = 0;
  return async (error) => {
    const isBusy = error instanceof BackupError && error.isBusy;
    if (!isBusy || waitedMs >= TOTAL_PAUSE_MS_MAX) throw error;
    const pauseMs = retry.failed(waitedMs);
    waitedMs += pauseMs;
    await pause(pauseMs, error);
  };
}
