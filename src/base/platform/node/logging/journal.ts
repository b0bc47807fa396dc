/**
 * Logging to systemd's journal through standard error. The journal reads the priority of each line
 * from a prefix, and removes the prefix.
 */
import { fstatSync } from "node:fs";
import { unicodeEscape } from "../../../display/control-characters.ts";
import type { LogLevel } from "../../log.ts";

/** The name of the journal in `--log-outputs`. */
export const JOURNAL_OUTPUT = "systemd/journal";

/** The line prefixes with the syslog priorities that etcd gives to its log levels. */
export const PRIORITY_PREFIXES: Readonly<Record<LogLevel, string>> = {
  debug: "<7>",
  info: "<6>",
  warn: "<4>",
  error: "<3>",
};

/**
 * Returns whether standard error leads to the journal. systemd sets `JOURNAL_STREAM` to the device
 * and inode of its stream. The variable's presence alone proves nothing, because a process inherits
 * it even if its output is redirected.
 */
export function isStderrJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/**
 * Escapes any text that looks like a priority prefix, in a way that keeps the meaning of JSON.
 *
 * The journal splits a long line, at a length that its administrator chooses, and reads a priority
 * from each part. So a `<0>` that a client has sent could become an emergency message, which is
 * shown on every terminal.
 */
export function withoutPriorities(text: string): string {
  return text.replace(/<(?=\d{1,3}>)/g, unicodeEscape);
}

/**
 * Prepares an error text for standard error. If that leads to the journal, each line gets the
 * priority of an error.
 */
export function asErrorLines(text: string): string {
  if (!isStderrJournal()) return text;
  return withoutPriorities(text).replace(/^(?=.)/gm, PRIORITY_PREFIXES.error);
}
