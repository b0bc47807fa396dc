/**
 * The choices that a waiting member offers to a person when every way to continue may lose writes.
 *
 * Invariant: an order answers one offer. It names the cause of the wait, the member and the end of its log, and has no effect in any other state.
 */
import { shellPath } from "../../base/shell-word.js";
import { askFor, type Wait } from "../journal.js";
import type { MemberHistory } from "../report.js";
import type { Choice, OrderKind } from "./order.js";

/** The member that makes an offer. */
export interface Offerer {
  readonly dataDir: string;
  readonly own: MemberHistory;
}

export const commandOf = (kind: OrderKind, dataDir: string): string => `walnut autopilot ${kind} ${shellPath(dataDir)}`;

/** @param effects the effect of each kind of order, beginning with the one that loses least @param topic begins the `state` of each choice */
export function offer(
  { dataDir, own }: Offerer,
  cause: Wait["cause"],
  situation: string,
  effects: Partial<Record<OrderKind, string | undefined>>,
  topic: string = cause,
): Wait {
  const state = `${topic}-${own.memberId}-${own.last.index}`;
  const choices = (Object.keys(effects) as OrderKind[]).flatMap((kind) => {
    const effect = effects[kind];
    return effect === undefined ? [] : [{ kind, state, effect, command: commandOf(kind, dataDir) }];
  });
  return { ...askFor(cause, [situation, ...choices.map(sentenceOf)].join(". ")), situation, choices };
}

/** A choice between two histories. `lostWrites`: the clients' writes since the fork in the history that it gives up; undefined if unknown. */
export interface CountedChoice {
  readonly kind: OrderKind;
  readonly effect: string | undefined;
  readonly lostWrites: number | undefined;
}

/** The effects for `offer`, each with its loss, and the one that loses fewer writes first. The given order stays if the counts do not tell. */
export function byLoss(choices: readonly CountedChoice[]): Partial<Record<OrderKind, string | undefined>> {
  const isKnown = choices.every(({ lostWrites }) => lostWrites !== undefined);
  const ordered = isKnown ? choices.toSorted((a, b) => a.lostWrites! - b.lostWrites!) : choices;
  return Object.fromEntries(
    ordered.map(({ kind, effect, lostWrites }) => [
      kind,
      effect && (lostWrites === undefined ? effect : `${effect}. This choice loses ${writesText(lostWrites)}`),
    ]),
  );
}

const writesText = (count: number): string =>
  count === 0 ? "no client write" : `${count} client write${count === 1 ? "" : "s"}`;

/** Whether `byLoss` has counted no loss. */
export const isLossless = ({ effect }: Choice): boolean => effect.endsWith(writesText(0));

const sentenceOf = ({ command, effect }: Choice): string => `\`${command}\` ${effect}`;

/** Describes the effect of `set-aside`. @param then what the member does once it is empty */
export function setAsideEffect(then: string): string {
  return `moves this member's files to a folder that is never deleted, and the member then ${then}. Writes that only these files have are no longer served`;
}

/** Describes the effect of a forced start. @param backup what the member takes from the backup, as a clause */
export function forceEffect({ last }: MemberHistory, backup?: string): string {
  const loss = backup === undefined ? `Writes after entry ${last.index}` : `It first takes ${backup}. Later writes`;
  return `makes this member the only voter, and the other members then join it. ${loss} are lost, if the missing members have any`;
}
