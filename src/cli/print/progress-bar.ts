/** Progress bars on standard error, which are shown only on a terminal. */
import progress, { type Options, SingleBar } from "cli-progress";

const ESTIMATE_AFTER_MS = 2_000;

export interface Bar {
  show(done: number, total: number): void;
  close(): void;
}

/** Opens a progress bar; undefined where stderr is no terminal. */
export function openBar(title: string): Bar | undefined {
  if (!process.stderr.isTTY) return undefined;
  const format = `${title} {bar} {percentage}% {eta_formatted}`;
  const began = performance.now();
  // The first estimates are far off, and without progress the library gives a word instead of a number.
  const formatTime = (seconds: number, options: Options, step: number): string =>
    Number.isFinite(seconds) && performance.now() - began > ESTIMATE_AFTER_MS
      ? progress.Format.TimeFormat(seconds, options, step)
      : "";
  const bar = new SingleBar({ format, stream: process.stderr, formatTime, clearOnComplete: true, hideCursor: true });
  bar.start(1, 0);
  return {
    show: (done, total) => {
      bar.setTotal(total);
      bar.update(done);
    },
    close: () => bar.stop(),
  };
}

/** Shows a progress bar while `work` runs. */
export async function withBar<Value>(
  title: string,
  work: (show: (done: number, total: number) => void) => Promise<Value>,
): Promise<Value> {
  const bar = openBar(title);
  try {
    return await work((done, total) => bar?.show(done, total));
  } finally {
    bar?.close();
  }
}
