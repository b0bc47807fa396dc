/**
 * The results of the checks of `walnut doctor --endpoints` and `walnut check switch`. They are
 * plain values, and `--json` prints a finding as it is.
 */
import type { WaitBrief } from "../../../server/reports/wait-brief.ts";
import type { CheckName } from "./check-names.ts";

export type Severity =
  /** The state may be intended. */
  | "note"
  /** Somebody should act soon. */
  | "warning"
  /** Requests fail, or data is at risk. */
  | "critical";

/** Something for the user to do. */
export interface Step {
  /** The instruction, in sentences without the last full stop. */
  readonly title: string;
  /** What this step loses, or null if it loses nothing. */
  readonly loses: string | null;
  /** Commands that work exactly as printed, in the shell in which the check has run. */
  readonly commands: readonly string[];
  /**
   * Shell lines that depend on what no request can tell: the machine on which to run them, how the
   * member is started, or its data directory. Their comments say what they assume, and what to
   * replace. They are run before `commands`.
   */
  readonly template?: readonly string[];
  /**
   * Set if a member's autopilot offers this step as a choice (`checks/autopilot.ts`). It has the
   * step's texts as separate fields, for a shorter layout.
   */
  readonly choice?: Readonly<Record<"member" | "when" | "effect" | "loses" | "command", string>>;
}

/** A problem of a cluster, with the check that has found it and the steps that fix it. */
export interface Finding<Name = CheckName> {
  readonly check: Name;
  /** Names the kind of problem for programs, for example `quorum-lost`. */
  readonly code: string;
  readonly severity: Severity;
  /** The IDs of the members that the finding is about. */
  readonly members: readonly string[];
  /** What is wrong, in sentences. */
  readonly summary: string;
  /** The text of `summary` divided into fields, for a wait of autopilot that may have choices. */
  readonly brief?: WaitBrief;
  /**
   * The steps in the order in which to take them. They may form several alternatives (see
   * `isAlternative`), and then the alternative that loses least comes first.
   */
  readonly steps: readonly Step[];
}

/** A finding as its check returns it. `reportOf` adds the name of the check. */
export type Problem = Omit<Finding, "check">;

/** The result of one check. */
export interface Outcome {
  /** What the check has seen, in a few words. It is empty if the check has seen nothing. */
  readonly seen: string;
  readonly findings?: readonly Problem[];
  /** What could not be checked this time, each with the reason. A gap makes a result incomplete. */
  readonly gaps?: readonly string[];
  /**
   * What no run of the check can see on these members, such as the free disk space of etcd. A limit
   * is listed in the report, but does not change the result.
   */
  readonly limits?: readonly string[];
}

/** The result of a part of a check, which the check merges into its `Outcome`. */
export type PartialOutcome = Required<Omit<Outcome, "seen">>;

/** Returns a step that loses nothing. */
export function step(title: string, ...commands: readonly string[]): Step {
  return { title, loses: null, commands };
}

/**
 * Whether the step begins an alternative, which is taken instead of all steps before it. The steps
 * up to the next such step belong to the alternative.
 */
export function isAlternative({ title }: Step): boolean {
  return title.startsWith("Or, ");
}

/** Returns the same step as the beginning of an alternative. */
export function asAlternative(original: Step): Step {
  const { title } = original;
  return { ...original, title: `Or, ${title[0]!.toLowerCase()}${title.slice(1)}` };
}
