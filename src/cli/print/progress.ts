/** Progress bars on stderr, if it is a terminal. */
import { Presets, SingleBar } from "cli-progress";
import type { CommandIo } from "../command-line/command-io.js";

/** A progress bar. */
export interface Progress {
  /** @param texts replace the names in braces in the format */
  update(done: number, total: number, texts?: Readonly<Record<string, string>>): void;
  stop(): void;
}

/** Creates a bar, which is shown at the first update. @param format for `cli-progress`, such as `{bar} {percentage}% | {value} of {total}` */
export function startProgress({ errIsTerminal }: Pick<CommandIo, "errIsTerminal">, format: string): Progress {
  if (!errIsTerminal) return { update: () => undefined, stop: () => undefined };
  const options = { format, clearOnComplete: true, hideCursor: true, stream: process.stderr };
  const bar = new SingleBar(options, Presets.shades_classic);
  let isStarted = false;
  return {
    update: (done, total, texts = {}) => {
      if (isStarted) bar.setTotal(total);
      else bar.start(total, done, texts);
      isStarted = true;
      bar.update(done, texts);
    },
    stop: () => bar.stop(),
  };
}
