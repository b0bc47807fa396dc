/**
 * Describes a situation in which autopilot waits for an operator to choose, for example between two
 * histories that have diverged. Such a _brief_ is kept in parts, because a member joins the parts
 * into a log line, whereas the commands lay them out for a person.
 */
import { count, list, object, optional, text, type Reader } from "../../base/input/json.ts";
import { utcText } from "../../base/display/utc-time.ts";

/** One of the copies of the cluster's history between which the operator chooses. */
export interface Side {
  /** Who has the copy: `this member`, `the backup`, or the name of another member. */
  readonly name: string;
  /** The raft index of the copy's last entry. */
  readonly lastIndex: number;
  readonly revision?: number | undefined;
  readonly clusterId: string;
  /** The members of the copy's cluster, by their names or their peer URLs. */
  readonly members: readonly string[];
  /** When the last entry was written, in the format of `timeText`. */
  readonly writtenAt?: string | undefined;
}

/**
 * What an operator needs to know in order to choose. The texts are sentences without their last
 * full stop.
 */
export interface WaitBrief {
  /** What the member has found. */
  readonly finding: string;
  readonly sides: readonly Side[];
  /** What the operator should check or know before choosing. */
  readonly advice?: string | undefined;
  /** A command that solves the problem without a choice. `advice` introduces it. */
  readonly cure?: string | undefined;
  /**
   * A question that only a person can answer, with its question mark. Each choice begins with one
   * possible answer.
   */
  readonly question?: string | undefined;
}

const side = object<Side>({
  name: text,
  lastIndex: count,
  revision: optional(count),
  clusterId: text,
  members: list(text),
  writtenAt: optional(text),
});

/** Reads a brief from a JSON value. */
export const waitBrief: Reader<WaitBrief> = object<WaitBrief>({
  finding: text,
  sides: list(side),
  advice: optional(text),
  cure: optional(text),
  question: optional(text),
});

/** Reads a brief from a JSON value. Returns undefined if the value is not a valid brief. */
export function maybeBrief(value: unknown): WaitBrief | undefined {
  try {
    return waitBrief(value, "brief");
  } catch {
    return undefined;
  }
}

/** Formats milliseconds since 1970 in UTC, in whole seconds: `2026-03-14T09:26:53Z`. */
export function timeText(timeMs: number): string {
  return `${utcText(Math.floor(timeMs / 1000))}Z`;
}
