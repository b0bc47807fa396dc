/** The interface between a log and its outputs. */
import type { LogLevel } from "../../log.ts";

/** An output for complete lines. */
export interface LineSink {
  write(line: string): unknown;
  /** The text that this output needs in front of a line, for each level. */
  readonly prefixes?: Readonly<Record<LogLevel, string>>;
  /** Closes the file of this output, which drops all later lines. A standard stream stays open. */
  close?(): void;
}
