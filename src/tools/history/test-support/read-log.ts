/** Reads logs into strings, for tests. */
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import { intervalOfKey } from "../../../base/key-ranges.ts";
import type { EntryDependencies } from "../../../readers/log/entries/read-entries.ts";
import { type LogSource, sourceOf } from "../../../readers/log/log-source.ts";
import { UTC } from "../../../readers/log/test-support/utc.ts";
import { type LogOptions, LogPrinter } from "../log-lines.ts";

export interface ReadLog {
  readonly lines: readonly string[];
  readonly notes: readonly string[];
  readonly damaged: boolean;
}

/** The lines of a log without the spaces that align them. */
export async function readLog(
  d: Omit<EntryDependencies, "timesOf"> & Partial<EntryDependencies>,
  log: string | LogSource,
  options: LogOptions & { readonly key?: string } = {},
  onLines: (lines: readonly string[]) => boolean = () => true,
): Promise<ReadLog> {
  const lines: string[] = [];
  const notes: string[] = [];
  const keys = options.key === undefined ? undefined : intervalOfKey(utf8FromText(options.key));
  const printer = new LogPrinter(
    { keys, ...options },
    {
      timeText: UTC,
      write: (bytes) => {
        const written = latin1FromBytes(bytes).trimEnd().split("\n");
        lines.push(...written.map((line) => line.trim().replaceAll(/  +/g, "  ")));
        return Promise.resolve(onLines(lines));
      },
      note: (text) => notes.push(text),
      progress: () => undefined,
    },
  );
  const dependencies = { timesOf: () => Promise.resolve(undefined), ...d };
  const { isDamaged } = await printer.print({ dependencies, source: sourceOf(log) });
  return { lines, notes, damaged: isDamaged };
}
