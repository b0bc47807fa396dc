/**
 * Builds the choices that autopilot offers to a person when every way to continue may lose writes.
 *
 * What a choice promises is kept as data (`Promised`), and the sentences for the person are made
 * from that data. So the simulation can check that each promise is kept.
 *
 * Invariant: an order is valid only for the offer that the person has seen. The order names the
 * cause of the wait, the member's ID and its last log index, and has no effect once any of these
 * has changed.
 */
import { counted } from "../../base/display/counted.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import type { WaitBrief } from "../../server/reports/wait-brief.ts";
import { sideText } from "../history/sides.ts";
import { waitForPerson, type Wait } from "../journal.ts";
import type { MemberHistory } from "../report.ts";
import type { Choice, OrderKind, Promised } from "./order.ts";

/** The member that makes an offer. */
export interface Offerer {
  readonly dataDir: string;
  /** The history on this member's disk. */
  readonly own: MemberHistory;
}

/** A choice before `offer` has bound it to a member's state. */
export interface Proposal extends Pick<Choice, "kind"> {
  /** When the choice is right, and its aim, in one line. */
  readonly when: string;
  /** What the choice loses, as the object of "This choice loses". */
  readonly loses: string;
  readonly promise: Promised;
  /** What the order does, as sentences that follow the command. */
  readonly does: string;
}

/** Returns the command line that gives an order. */
export const commandOf = (kind: OrderKind, dataDir: string): string =>
  `walnut autopilot ${kind} ${shellPath(dataDir)}`;

/**
 * Returns a wait that needs a person, and offers these choices.
 *
 * @param brief Describes the situation.
 * @param proposals The choices, with the least harmful first.
 * @param topic The first part of each choice's `state`. The member's ID and last index follow it.
 */
export function offer(
  { dataDir, own }: Offerer,
  cause: Wait["cause"],
  brief: WaitBrief,
  proposals: readonly Proposal[],
  topic: string = cause,
): Wait {
  const state = `${topic}-${own.memberId}-${own.last.index}`;
  const choices = proposals.map(({ kind, when, does, loses, promise }): Choice => {
    const effect = `${does}. This choice loses ${loses}`;
    return {
      kind,
      state,
      effect,
      command: commandOf(kind, dataDir),
      when,
      loses,
      promise,
      losesNothing: loses === NO_LOSS,
    };
  });

  const advice = brief.cure === undefined ? brief.advice : `${brief.advice}: \`${brief.cure}\``;
  const situation = joinSentences([
    brief.finding,
    ...brief.sides.map(sideText),
    brief.question,
    advice,
  ]);
  const sentences = choices.map(({ when, command, effect }) => `${when}: \`${command}\` ${effect}`);
  return {
    ...waitForPerson(cause, joinSentences([situation, ...sentences])),
    situation,
    brief,
    choices,
  };
}

/**
 * Joins sentences that lack their full stops, and skips those that are undefined. The last sentence
 * gets no full stop.
 */
function joinSentences(sentences: readonly (string | undefined)[]): string {
  const [first = "", ...rest] = sentences.filter((each) => each !== undefined);
  return rest.reduce((text, next) => `${text}${text.endsWith("?") ? "" : "."} ${next}`, first);
}

/**
 * Sorts the proposals so that the proposal that loses the fewest writes comes first. The given
 * order stays if a count is unknown, and between equal counts.
 */
export function sortByLoss(proposals: readonly Proposal[]): readonly Proposal[] {
  const areLossesKnown = proposals.every(({ promise }) => promise.lostWrites !== undefined);
  if (!areLossesKnown) return proposals;
  return proposals.toSorted((a, b) => a.promise.lostWrites! - b.promise.lostWrites!);
}

export const writesText = (count: number): string =>
  count === 0 ? "no client write" : counted(count, "client write");

/** The `loses` of a proposal that gives up no write of a client. */
const NO_LOSS = writesText(0);

/** Whether the lost writes of a choice were counted, and the count is 0. */
export const isLossless = ({ promise }: Choice): boolean => promise?.lostWrites === 0;

/**
 * Describes what is lost if one of two histories is given up: the writes that only that history
 * has.
 *
 * @param lostWrites Undefined if they could not be counted.
 * @param holder The end of the phrase "writes that only", such as `this member has`.
 */
export function lossText(lostWrites: number | undefined, holder: string): string {
  if (lostWrites === 0) return NO_LOSS;
  return `${lostWrites === undefined ? "any writes" : writesText(lostWrites)} that only ${holder}`;
}

/**
 * Describes what a member does once `set-aside` has emptied it. `aim` is the short phrase for the
 * choice's first line, and `result` is the full description.
 */
function describeEmptyMember(
  member: Exclude<Promised["member"], "serves">,
  others: string | undefined,
): [aim: string, result: string] {
  const orJoins = others === undefined ? "" : `joins ${others} if they serve, and otherwise `;
  const restores = `${orJoins}restores the backup once all listed members are empty, unless the backup's cluster still runs`;
  const each = others === undefined ? "" : " (on each waiting member)";
  switch (member) {
    case "joins":
      return [`join ${others}`, `joins ${others}`];
    case "restores":
      return [`restore the backup${each}`, restores];
    case "may-restore":
      return [
        `try to restore the backup${each}`,
        `${restores}. The backup must be whole, and from the same addresses`,
      ];
    case "stays-down":
      return [
        `empty this member, which then ${others === undefined ? "stays down" : "restores nothing"}`,
        `${orJoins}stays empty and down, because autopilot restores no backup from other addresses`,
      ];
  }
}

/** The variable parts of a choice `set-aside`. */
export interface SetAsideTerms {
  /** When the choice is right, as a clause that begins with "If". */
  readonly condition: string;
  /** What the member does once it is empty; see `Promised.member`. */
  readonly member: Exclude<Promised["member"], "serves">;
  /** Whom the member would join; undefined if nobody else is listed. */
  readonly others?: string | undefined;
  readonly lostWrites?: number | undefined;
  /** Replaces the aim that follows from `member`. */
  readonly aim?: string | undefined;
  /** Replaces the text of the loss that follows from `lostWrites`. */
  readonly loses?: string | undefined;
}

/** Returns a choice `set-aside`, with which the member gives up its data. */
export function setAsideChoice({
  condition,
  member,
  others,
  lostWrites,
  aim,
  loses,
}: SetAsideTerms): Proposal {
  const [usualAim, result] = describeEmptyMember(member, others);
  const isRestore = member === "restores" || member === "may-restore";
  return {
    kind: "set-aside",
    when: `${condition}, ${aim ?? usualAim}`,
    does: `moves this member's files to a directory that is never deleted, and the member then ${result}`,
    loses: loses ?? lossText(lostWrites, "this member has"),
    promise: {
      member,
      backup: member === "restores" ? "restored" : undefined,
      lostWrites,
      unlessOwnerRuns: isRestore,
    },
  };
}

/** The variable parts of a choice `continue`. */
export interface ContinueTerms extends Partial<Omit<Promised, "member">> {
  /** When the choice is right, as a clause that begins with "If". */
  readonly condition: string;
  readonly loses: string;
  /** Further sentences on what the order does. */
  readonly more?: string | undefined;
  /** Whether the member cannot serve alone. */
  readonly needsMajority?: boolean;
}

/** Returns a choice `continue`, with which the member keeps its data and its cluster's members. */
export function continueChoice(terms: ContinueTerms): Proposal {
  const {
    condition,
    loses,
    more,
    backup,
    lostWrites,
    needsMajority,
    unlessOwnerRuns = false,
  } = terms;
  const serves = `serves this member's data${backup === "continued" ? ", and continues the backup from that data" : ""}`;
  const unless =
    "It does nothing if the backup's cluster still runs, and responds through the backup storage. If the storage times out, the member asks you again";
  const majority = needsMajority
    ? "It serves only once a majority of the members runs with it"
    : undefined;
  return {
    kind: "continue",
    when: `${condition}, keep this member's data`,
    does: joinSentences([serves, majority, more, unlessOwnerRuns ? unless : undefined]),
    loses,
    promise: { member: "serves", backup, lostWrites, unlessOwnerRuns },
  };
}

/**
 * Returns the choice `continue` for a lost quorum: a forced start, which makes this member the only
 * voter.
 *
 * @param backup What the member first takes from the backup, in words; undefined without a backup.
 */
export function forceChoice({ last }: MemberHistory, backup?: string): Proposal {
  const alone = "makes this member the only voter, and the other members then join it";
  const lostWrites =
    backup === undefined
      ? `after entry ${last.index} that the missing members have`
      : "that only the missing members have, and the backup lacks";
  return {
    kind: "continue",
    when: "If a majority is gone for good, go on from this member alone",
    does: backup === undefined ? alone : `${alone}. It first takes ${backup}`,
    loses: `any writes ${lostWrites}`,
    promise: { member: "serves", unlessOwnerRuns: backup !== undefined },
  };
}
