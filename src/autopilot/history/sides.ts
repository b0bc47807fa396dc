/**
 * When two copies of the data have diverged, autopilot asks a person which to keep. This file
 * describes each side for that person.
 */
import { timeText, type Side } from "../../server/reports/wait-brief.ts";
import type { BackupComparison } from "../../backup/service/contract.ts";
import type { MemberHistory } from "../report.ts";
import { maybeHistoryOf, namesOf, type SurveyResponse, type MemberAddress } from "../survey.ts";

const OWN_NAME = "this member";
const BACKUP_NAME = "the backup";

/** Describes the data of this member. */
export function ownSide(
  { clusterId, last, revision }: MemberHistory,
  members: readonly MemberAddress[] = [],
): Side {
  const names = members.length === 0 ? [] : [namesOf(members)];
  return {
    name: OWN_NAME,
    lastIndex: last.index,
    revision: revision || undefined,
    clusterId,
    members: names,
  };
}

/** Describes the data of another member, whose response must include a history. */
export function peerSide(response: SurveyResponse): Side {
  return {
    ...ownSide(maybeHistoryOf(response)!, response.cluster?.members),
    name: namesOf([response]),
  };
}

/** Describes the data in the backup, given the backup's last entry. */
export function backupSide({
  clusterId,
  index,
  revision,
  voters,
  at,
}: NonNullable<BackupComparison["end"]>): Side {
  return {
    name: BACKUP_NAME,
    lastIndex: index,
    revision,
    clusterId,
    members: voters.flat(),
    writtenAt: timeText(at),
  };
}

/** Describes a side in a sentence, without the full stop. */
export function sideText({
  name,
  lastIndex,
  revision,
  clusterId,
  members,
  writtenAt,
}: Side): string {
  const subject = subjectOf(name);
  const facts: string[] = [];
  if (revision) facts.push(`revision ${revision}`);
  facts.push(`cluster ${clusterId}`);
  if (members[0]) facts.push(`members ${members.join(", ")}`);

  const time = writtenAt ? `, written at ${writtenAt}` : "";
  return `${subject} ends at entry ${lastIndex} (${facts.join("; ")})${time}`;
}

function subjectOf(name: Side["name"]): string {
  if (name === OWN_NAME) return "This member's data";
  if (name === BACKUP_NAME) return "The backup";
  return `The data of ${name}`;
}
