/**
 * The real log. Its lines have etcd's formats (`logging/log-formats.ts`), and go to the outputs
 * that `--log-outputs` names (`logging/log-outputs.ts`).
 *
 * Each line has a `caller`, which is the source position of the logging call, unless the log or the
 * line has a field of that name.
 */
import { escapeLine } from "../../display/control-characters.ts";
import type { Log, LogFields, LogLevel } from "../log.ts";
import type { LineSink } from "./logging/line-sink.ts";
import { consoleLine, jsonLine, jsonText } from "./logging/log-formats.ts";
import { openEarlySink, openSinks } from "./logging/log-outputs.ts";
import { wallNow } from "./real-time.ts";
import type { LogRotation } from "./logging/rotating-file.ts";
import { callSite } from "./logging/source-positions.ts";

/** Where and how a log is written. */
export interface LogOptions {
  /** Lines below this level are not written. The default is `info`. */
  readonly level?: LogLevel | undefined;
  /**
   * The outputs, as in etcd's `--log-outputs`. The default is stderr. An output that is listed
   * twice gets each line once.
   *
   * - `stderr` or `default`, and `stdout`;
   * - `systemd/journal`, which is stderr, with priorities if that leads to the journal;
   * - a file, as a path or a `file://` URL.
   */
  readonly outputs?: readonly string[] | undefined;
  readonly format?: "json" | "console" | undefined;
  /** Rotates log files when they are full. Without it, they grow without a limit. */
  readonly rotation?: LogRotation | undefined;
}

/**
 * A custom format, which replaces etcd's. It returns the text of a line, or undefined to omit the
 * line.
 */
export type LineFormat = (line: {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly level: LogLevel;
  readonly message: string;
  /** The fields, with their values converted as in the JSON format. */
  readonly fields: LogFields;
}) => string | undefined;

const LEVELS: readonly LogLevel[] = ["debug", "info", "warn", "error"];

/**
 * Formats lines and writes them to the sinks. All logs that `with` derives from one log share its
 * writer, and so its level.
 */
export class LineWriter {
  readonly #format: "json" | "console" | LineFormat;
  readonly #sinks: readonly LineSink[];
  /** The index in `LEVELS` of the lowest level that is written. */
  #levelMin: number;
  /** A hook that runs before each line is written. */
  beforeLine: (() => void) | undefined;

  constructor(options: LogOptions, sinks: readonly LineSink[], ownFormat?: LineFormat) {
    this.#format = ownFormat ?? options.format ?? "json";
    this.#levelMin = LEVELS.indexOf(options.level ?? "info");
    this.#sinks = sinks;
  }

  setLevel(level: LogLevel): void {
    this.#levelMin = LEVELS.indexOf(level);
  }

  isEnabled(level: LogLevel): boolean {
    return LEVELS.indexOf(level) >= this.#levelMin;
  }

  /**
   * Writes a line if its level is enabled. A method of `NodeLog` must call this directly, because
   * `callSite` counts stack frames.
   *
   * @param logFields the fields that the log adds to every line
   */
  write(
    level: LogLevel,
    message: string,
    logFields: LogFields,
    fields: LogFields | undefined,
  ): void {
    if (!this.isEnabled(level)) return;
    const allFields = fields === undefined ? logFields : { ...logFields, ...fields };
    const { caller = callSite(), ...otherFields } = allFields;
    const line = this.#textOf(level, caller, message, otherFields);
    if (line === undefined) return;

    this.beforeLine?.();
    for (const sink of this.#sinks) {
      const prefix = sink.prefixes?.[level] ?? "";
      sink.write(`${prefix}${line}\n`);
    }
  }

  close(): void {
    for (const sink of this.#sinks) sink.close?.();
  }

  #textOf(
    level: LogLevel,
    caller: unknown,
    message: string,
    fields: LogFields,
  ): string | undefined {
    if (this.#format === "json") return jsonLine(level, caller, message, fields);
    if (this.#format === "console") return consoleLine(level, caller, message, fields);

    const text = this.#format({
      time: wallNow(),
      level,
      message,
      fields: JSON.parse(jsonText(fields)) as LogFields,
    });
    return text === undefined ? undefined : escapeLine(text);
  }
}

/** Writes a log with a line for each message, in the formats of etcd's log. */
export class NodeLog implements Log {
  readonly #writer: LineWriter;
  readonly #fields: LogFields;

  constructor(writer: LineWriter, fields: LogFields = {}) {
    this.#writer = writer;
    this.#fields = fields;
  }

  /** Sets the level of this log, and of all logs that share its writer. */
  setLevel(level: LogLevel): void {
    this.#writer.setLevel(level);
  }

  /** Sets a function that runs before each line of this log, and of all logs that share its writer. */
  beforeEachLine(run: () => void): void {
    this.#writer.beforeLine = run;
  }

  /** Closes the files of this log, and of all logs that share its writer. They get no later line. */
  close(): void {
    this.#writer.close();
  }

  isEnabled(level: LogLevel): boolean {
    return this.#writer.isEnabled(level);
  }

  debug(message: string, fields?: LogFields): void {
    this.#writer.write("debug", message, this.#fields, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#writer.write("info", message, this.#fields, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#writer.write("warn", message, this.#fields, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#writer.write("error", message, this.#fields, fields);
  }

  /**
   * Returns a log that adds these fields to every line. A field `caller`, such as
   * `storage/wal/writer.ts`, replaces the source position of the call.
   */
  with(fields: LogFields): Log {
    return new NodeLog(this.#writer, { ...this.#fields, ...fields });
  }
}

/** Creates a log with the outputs in the options. */
export function nodeLog(options: LogOptions = {}, ownFormat?: LineFormat): NodeLog {
  const sinks = openSinks(options.outputs ?? ["stderr"], options.rotation);
  return new NodeLog(new LineWriter(options, sinks, ownFormat));
}

/** Returns a log on standard error, for a start that has failed before its configured log was open. */
export function earlyLog(): NodeLog {
  return new NodeLog(new LineWriter({}, [openEarlySink()]));
}
