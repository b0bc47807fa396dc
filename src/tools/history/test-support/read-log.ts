/** Reads logs into strings, for tests. */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { intervalOfKey } from "../../../base/key-ranges.ts";
import { type LogDependencies, type LogOptions, writeLog } from "../log-lines.ts";
import { UTC } from "../../../readers/log/test-support/utc.ts";

export { UTC };

export interface ReadLog {
  readonly lines: readonly string[];
  readonly notes: readonly string[];
  readonly damaged: boolean;
}

/** The lines of a log without the spaces that align them. */
export async function readLog(
  d: Omit<LogDependencies, "timeText" | "timesOf"> & Partial<LogDependencies>,
  log: Parameters<typeof writeLog>[1],
  options: LogOptions & { readonly key?: string } = {},
  onLines: (lines: readonly string[]) => boolean = () => true,
): Promise<ReadLog> {
  const lines: string[] = [];
  const notes: string[] = [];
  const { damaged } = await writeLog(
    { timesOf: () => Promise.resolve(undefined), timeText: UTC, ...d },
    log,
    {
      ...options,
      ...(options.key === undefined
        ? {}
        : { keys: intervalOfKey(new TextEncoder().encode(options.key)) }),
    },
    {
      write: (bytes) => {
        const text = latin1FromBytes(bytes);
        lines.push(
          ...text
            .trimEnd()
            .split("\n")
            .map((line) => line.trim().replaceAll(/  +/g, "  ")),
        );
        return Promise.resolve(onLines(lines));
      },
      note: (text) => notes.push(text),
      progress: () => undefined,
    },
  );
  return { lines, notes, damaged };
}
