/**
 * Reads the one-line previews of values that `walnut open` shows in a listing of a running server's
 * keys (`listing.ts`).
 *
 * A server sends only whole values, and does not tell their sizes first. So a listing is read
 * without values and shown at once. The values follow here, a few at a time and at a limited rate.
 * Only their previews are kept.
 */
import { bytesFromLatin1 } from "../../../../base/binary/text.ts";
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { mebibytes, SECOND_MS } from "../../../../base/units.ts";
import type { Client } from "../../../../client/client.ts";
import { pause } from "../../../../client/timers.ts";
import { previewOf } from "../../value-preview.ts";
import type { PreviewView } from "../../views.ts";
import { problemText } from "../call-errors.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";

/** Values are read in rounds of this many concurrent calls, with a pause after each round. */
const CALLS_PER_ROUND_MAX = 5;
const ROUND_PAUSE_MS_MIN = 15;
/** After large values, the pause is long enough to keep this rate. */
const BYTES_PER_SECOND_MAX = mebibytes(4);

/** A key that keeps changing is read at most once in this time. */
const REFRESH_INTERVAL_MS = 1_000;
/** A preview is dropped if no page has asked for it in this time. */
const UNUSED_MS_MAX = 3_000;

interface CachedPreview {
  /** Null before the first read. */
  view: PreviewView | null;
  /**
   * The key's revision in the listing, and in `view`. While they differ, the value is read again.
   * `readRevision` is 0 before the first read, and after a failed read.
   */
  listedRevision: number;
  readRevision: number;
  /** The monotonic times of the last request of a page, and of the earliest next read. */
  requestedAt: number;
  dueAt: number;
}

/** Returns previews from memory, and reads missing or outdated previews in the background. */
export class Previews {
  readonly task: OnDemandTask;
  readonly #access: { readonly client: Pick<Client, "range"> };
  /** The keys of this map are in Latin-1. */
  readonly #cache = new Map<string, CachedPreview>();

  constructor(access: { readonly client: Pick<Client, "range"> }, onBug: OnBug) {
    this.#access = access;
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  /**
   * Returns the last preview that was read, or null before the first. If it is not that of
   * `revision`, the value will be read soon.
   *
   * @param key the bytes of the key as Latin-1
   */
  preview(key: string, revision: number): PreviewView | null {
    const cached = this.#cache.getOrInsert(key, {
      view: null,
      listedRevision: 0,
      readRevision: 0,
      requestedAt: 0,
      dueAt: 0,
    });
    cached.listedRevision = revision;
    cached.requestedAt = monotonicNow();
    this.task.demand();
    return cached.view;
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const now = monotonicNow();
      for (const [key, { requestedAt }] of this.#cache) {
        if (now - requestedAt > UNUSED_MS_MAX) this.#cache.delete(key);
      }

      // Read the outdated previews that have been due the longest.
      const round = [...this.#cache]
        .filter(
          ([, cached]) => cached.readRevision !== cached.listedRevision && cached.dueAt <= now,
        )
        .sort(([, a], [, b]) => a.dueAt - b.dueAt)
        .slice(0, CALLS_PER_ROUND_MAX);
      const sizes = await Promise.all(
        round.map(([key, cached]) => this.#read(key, cached, signal)),
      );

      const receivedBytes = sizes.reduce((sum, size) => sum + size, 0);
      const rateLimitMs = (receivedBytes / BYTES_PER_SECOND_MAX) * SECOND_MS;
      await pause(Math.max(ROUND_PAUSE_MS_MIN, rateLimitMs), signal);
    }
  }

  /** Updates a preview, and returns the size of the received value. A failure becomes the preview. */
  async #read(key: string, cached: CachedPreview, signal: AbortSignal): Promise<number> {
    cached.dueAt = monotonicNow() + REFRESH_INTERVAL_MS;
    try {
      const request = RangeRequest.create({ key: bytesFromLatin1(key), serializable: true });
      const [keyValue] = (await this.#access.client.range(request, { signal })).kvs;
      if (keyValue === undefined) return 0;

      cached.view = previewOf(keyValue.key, keyValue.value);
      cached.readRevision = keyValue.modRevision;
      return keyValue.value.length;
    } catch (error) {
      cached.view = { bytes: null, form: "note", text: problemText(error) };
      // No key has revision 0, so the read will be tried again.
      cached.readRevision = 0;
      return 0;
    }
  }
}
