/**
 * Formats the log for a person who has started `walnut` at a terminal: short lines of text, without
 * the routine steps of a start. Wherever a program may read the log, it keeps etcd's format.
 */
import type { LineFormat } from "../../base/platform/node/log.ts";

/** How the process was started. */
export interface Launch {
  /** The settings from flags, variables and files. */
  readonly given: ReadonlyMap<string, string>;
  /** Whether standard error is a terminal. */
  readonly isTerminal: boolean;
  /** Whether the program runs under the name `etcd`, as a replacement for it. */
  readonly isNamedEtcd: boolean;
  /** Whether systemd or a container runs the process. They collect its log, even from a terminal. */
  readonly isSupervised: boolean;
}

/**
 * The messages that every start logs, and that a person need not see. A message that is missing
 * here is shown, so a new message is never hidden by mistake.
 */
const ROUTINE_MESSAGES: ReadonlySet<string> = new Set([
  "No snapshot found. Recovering WAL from scratch!",
  "added member",
  "added new remote peer",
  "added remote peer",
  "cluster version is updated",
  "established TCP streaming connection with remote peer",
  "kvstore restored",
  "published local member to cluster through raft",
  "recovered v3 backend",
  "restarting local member",
  "set initial cluster version",
  "setting up initial cluster version using v3 API",
  "starting etcd server",
  "starting local member",
]);

/**
 * Returns the format for a person. Returns undefined if a program may read the log, or if the user
 * has chosen a format or an output.
 */
export function maybeTerminalFormat(launch: Launch): LineFormat | undefined {
  const { given, isTerminal, isNamedEtcd, isSupervised } = launch;
  const mayProgramRead = !isTerminal || isNamedEtcd || isSupervised;
  const hasChosenOutput = (given.get("log-outputs") ?? "default") !== "default";
  if (mayProgramRead || hasChosenOutput || given.has("log-format")) return undefined;

  const hidesRoutine = !given.has("log-level");
  return ({ time, level, message, fields }) => {
    const { logger, "local-member-id": _ownId, ...shownFields } = fields;
    if (hidesRoutine && level === "info" && isRoutine(message, logger)) return undefined;

    const timeOfDay = new Date(time).toTimeString().slice(0, "14:02:11".length);
    const levelColumn = level.toUpperCase().padEnd("ERROR".length);
    const fieldTexts = Object.entries(shownFields).map(
      ([name, value]) => `${name}=${formatFieldValue(value)}`,
    );
    return `${timeOfDay} ${levelColumn} ${message}  ${fieldTexts.join(" ")}`.trimEnd();
  };
}

/** Whether a message is routine. Of raft's messages, only a won election is not. */
function isRoutine(message: string, logger: unknown): boolean {
  if (logger === "raft") return !message.includes("became leader");
  return ROUTINE_MESSAGES.has(message);
}

/** Returns a single word as it is, and any other value as JSON. */
function formatFieldValue(value: unknown): string {
  const isWord = typeof value === "string" && /^[^\s"]+$/.test(value);
  return isWord ? value : JSON.stringify(value);
}
