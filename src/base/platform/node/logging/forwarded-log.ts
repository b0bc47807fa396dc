/** The log of a worker thread, which forwards its lines to the log of the thread that started it. */
import type { Log, LogFields, LogLevel } from "../../log.ts";

/** A log line as a message between threads. */
export interface LogLine {
  readonly kind: "log";
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields;
}

/**
 * Returns a log that passes each line to `report`, with fields that `postMessage` can send.
 *
 * @param commonFields are added to every line
 */
export function forwardedLog(report: (line: LogLine) => void, commonFields: LogFields = {}): Log {
  const methodFor = (level: LogLevel) => (message: string, fields?: LogFields) => {
    const entries = Object.entries({ ...commonFields, ...fields }).map(
      ([name, value]) => [name, sendable(value)] as const,
    );
    report({ kind: "log", level, message, fields: Object.fromEntries(entries) });
  };
  return {
    debug: methodFor("debug"),
    info: methodFor("info"),
    warn: methodFor("warn"),
    error: methodFor("error"),
    with: (fields) => forwardedLog(report, { ...commonFields, ...fields }),
  };
}

/**
 * Returns a copy of a value that can be sent to another thread, or else its text. A log line must
 * never fail the member.
 */
function sendable(value: unknown): unknown {
  // Cloning a view would copy the whole buffer behind it.
  if (value instanceof Uint8Array) return Uint8Array.from(value);
  try {
    return structuredClone(value);
  } catch {
    return String(value);
  }
}
