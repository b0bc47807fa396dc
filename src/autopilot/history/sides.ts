/** Describes the copies of a history, for a person who must choose between them. */
import { utcText } from "../../base/utc-time.js";
import type { BackupComparison } from "../../backup/service/index.js";
import type { MemberHistory } from "../report.js";
import { maybeHistoryOf, namesOf, type Answer, type MemberAddress } from "../survey.js";

function endText(clusterId: string, index: number, revision: number | undefined, members: string): string {
  const facts = [revision && `revision ${revision}`, `cluster ${clusterId}`, members && `members ${members}`];
  return `entry ${index} (${facts.filter(Boolean).join("; ")})`;
}

/** Describes this member's history. Like the next two functions, it returns a sentence without the full stop. */
export function ownSide({ clusterId, last, revision }: MemberHistory, members: readonly MemberAddress[] = []): string {
  return `This member's data ends at ${endText(clusterId, last.index, revision, namesOf(members))}`;
}

/** Describes another member's history. @param answer must include that history */
export function peerSide(answer: Answer): string {
  const { clusterId, last, revision } = maybeHistoryOf(answer)!;
  const members = namesOf(answer.cluster?.members ?? []);
  return `The data of ${namesOf([answer])} ends at ${endText(clusterId, last.index, revision, members)}`;
}

export function backupSide({ clusterId, index, revision, voters, at }: NonNullable<BackupComparison["end"]>): string {
  const end = endText(clusterId, index, revision, voters.flat().join(", "));
  return `The backup ends at ${end}, written at ${utcText(Math.floor(at / 1000))}Z`;
}
