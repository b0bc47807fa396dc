/**
 * Draws progress bars on standard error, if that is a terminal. A bar redraws its line, and would
 * erase any text that appears meanwhile. So `output.ts` closes the bar before it prints, and the
 * next `show` draws it again.
 */
import progress, { type Options, SingleBar } from "cli-progress";
import { claimTerminal } from "../io/output.ts";

/** The remaining time is shown only after this long, because the first estimates are far off. */
const ESTIMATE_AFTER_MS = 2_000;

/** A progress bar. Without a terminal, its methods do nothing. */
export interface Bar extends Disposable {
  /**
   * Draws or updates the bar.
   *
   * @param texts values for the placeholders of the bar's format, such as `state` for `{state}`
   */
  show(done: number, total: number, texts?: Readonly<Record<string, string>>): void;
  /** Removes the bar from the terminal. */
  close(): void;
}

/**
 * Creates a bar, which the first `show` draws. The terminal's cursor and line wrapping stay on,
 * because a signal that ends the process would leave them off.
 *
 * @param format a format of `cli-progress`, such as `{bar} {percentage}% | {value} of {total}`
 */
export function createBar(format: string, options: Options = {}): Bar {
  const createdAt = performance.now();
  const formatTime = (seconds: number, barOptions: Options, roundingStep: number): string => {
    // Without any progress, the estimate is not a finite number.
    const hasEstimate =
      Number.isFinite(seconds) && performance.now() - createdAt > ESTIMATE_AFTER_MS;
    return hasEstimate ? progress.Format.TimeFormat(seconds, barOptions, roundingStep) : "";
  };
  const bar = new SingleBar({
    format,
    formatTime,
    stream: process.stderr,
    clearOnComplete: true,
    linewrap: true,
    ...options,
  });
  const close = (): void => bar.stop();
  return {
    show: (done, total, texts = {}) => {
      if (bar.isActive) {
        bar.setTotal(total);
        bar.update(done, texts);
      } else if (claimTerminal(close)) {
        // Without a terminal, `start` does nothing, and the bar stays inactive.
        bar.start(total, done, texts);
      }
    },
    close,
    [Symbol.dispose]: close,
  };
}

/**
 * Draws the standard bar, which has a title, a percentage and the remaining time. Returns undefined
 * if standard error is not a terminal.
 */
export function openBar(title: string): Bar | undefined {
  if (!process.stderr.isTTY) return undefined;
  const bar = createBar(`${title} {bar} {percentage}% {eta_formatted}`);
  bar.show(0, 1);
  return bar;
}

/** Shows the standard bar while `work` runs. `work` reports its progress through `show`. */
export async function withBar<Value>(
  title: string,
  work: (show: (done: number, total: number) => void) => Promise<Value>,
): Promise<Value> {
  using bar = openBar(title);
  return await work((done, total) => bar?.show(done, total));
}

/**
 * Shows the standard bar for each phase of `work`, one after the other. `work` names its current
 * phase in each call of `show`, and may call `close` to remove the bar early.
 *
 * @param onChange is called while no bar is drawn: before the first phase, between two phases, and
 *   after the last phase
 */
export async function withBars<Phase extends string, Value>(
  titles: Readonly<Record<Phase, string>>,
  work: (
    show: (phase: Phase, done: number, total: number) => void,
    close: () => void,
  ) => Promise<Value>,
  onChange: () => void = () => undefined,
): Promise<Value> {
  let currentPhase: Phase | undefined;
  let bar: Bar | undefined;

  /** Replaces the bar by that of `phase`, or removes it if there is no phase. */
  const switchTo = (phase?: Phase): void => {
    if (currentPhase === phase) return;
    bar?.close();
    onChange();
    bar = phase === undefined ? undefined : openBar(titles[phase]);
    currentPhase = phase;
  };
  const show = (phase: Phase, done: number, total: number): void => {
    switchTo(phase);
    bar?.show(done, total);
  };

  try {
    return await work(show, switchTo);
  } finally {
    switchTo();
  }
}
