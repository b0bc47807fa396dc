/** The severity of a log line. */
export type LogLevel = "debug" | "info" | "warn" | "error";

/** The fields of a log line, as JSON values. A `bigint` is an ID, and is written in hexadecimal. */
export type LogFields = Readonly<Record<string, unknown>>;

/** The interface for logging: a message and fields, as in etcd's JSON log. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /**
   * Returns whether lines of this level are written. A log without this method does not receive the
   * lines that are costly to make, such as the line for each of raft's `Ready`s.
   */
  isEnabled?(level: LogLevel): boolean;
  /** Returns a log that adds these fields to every message. */
  with(fields: LogFields): Log;
}

/** A log that writes nothing, for tests and tools. */
export const silentLog: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  with: () => silentLog,
};
