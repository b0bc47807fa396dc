/**
 * Runs the long read of a log or a database for the Timeline of `walnut open` in time slices. A
 * slice runs only while a request of the web page waits for it.
 *
 * Between two slices, `walnut open` serves other requests, and the page shows what has been read so
 * far. A read that no page asks for any more stays paused, and costs no time.
 *
 * The read is an ordinary async function. It calls `pause` now and then, which waits for the next
 * call of `advance` if the slice is over.
 */
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";
import type { OnProgress } from "../../dependencies.ts";
import type { ProgressView } from "../views.ts";

/** Is thrown into a paused read to end it. */
class StoppedError extends Error {}

/**
 * The owner calls `advance` and `stop`, one call at a time. The read itself uses `isSliceOver`,
 * `report`, `pause` and `endSliceBefore`.
 */
export class SlicedRead {
  /** How far the read had come at its last pause. It is undefined once the read has ended. */
  progress: ProgressView | undefined = { step: "Reading", done: 0, total: 0 };

  readonly #read: (slices: SlicedRead) => Promise<void>;
  /** Continues the paused read. It is undefined until the read has paused for the first time. */
  #resumeRead: (() => void) | undefined;
  #isStopped = false;
  /** What the read has thrown. */
  #failure: { readonly error: unknown } | undefined;

  // These three fields belong to the current call of `advance`.
  #sliceDeadline = 0;
  #onProgress: OnProgress = () => undefined;
  #onSliceEnd: () => void = () => undefined;

  /** @param read is not called before the first `advance` */
  constructor(read: (slices: SlicedRead) => Promise<void>) {
    this.#read = read;
  }

  /**
   * Lets the read run for about `sliceMs`. Resolves when the read has paused or ended.
   *
   * @throws the error with which the read has failed
   */
  async advance(sliceMs: number, onProgress: OnProgress): Promise<void> {
    this.#sliceDeadline = monotonicNow() + sliceMs;
    this.#onProgress = onProgress;

    if (this.progress !== undefined) {
      const sliceEnd = Promise.withResolvers<void>();
      this.#onSliceEnd = sliceEnd.resolve;
      if (this.#resumeRead === undefined) {
        void this.#run();
      } else {
        this.#resumeRead();
      }
      await sliceEnd.promise;
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Ends a paused read by throwing into it, so that it closes its files. The read must have begun. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.progress !== undefined) await this.advance(0, () => undefined);
  }

  /** Whether the next `pause` will wait. */
  get isSliceOver(): boolean {
    return monotonicNow() >= this.#sliceDeadline;
  }

  /** Reports the progress of a step that cannot pause to the request that is waiting. */
  readonly report: OnProgress = (step, done, total) => this.#onProgress(step, done, total);

  /** Records the progress. If the slice is over, it waits for the next slice. */
  async pause(step: string, done: number, total: number): Promise<void> {
    this.progress = { step, done, total };
    if (this.isSliceOver) await this.#waitForNextSlice();
  }

  /** Ends the slice early, so that the page has something to show during a step that cannot pause. */
  async endSliceBefore(step: string): Promise<void> {
    this.progress = { step, done: 0, total: 0 };
    await this.#waitForNextSlice();
  }

  async #run(): Promise<void> {
    try {
      await this.#read(this);
    } catch (error) {
      if (!(error instanceof StoppedError)) this.#failure = { error };
    }
    this.progress = undefined;
    this.#onSliceEnd();
  }

  async #waitForNextSlice(): Promise<void> {
    const nextSlice = Promise.withResolvers<void>();
    this.#resumeRead = nextSlice.resolve;
    this.#onSliceEnd();

    await nextSlice.promise;
    if (this.#isStopped) throw new StoppedError();
  }
}
