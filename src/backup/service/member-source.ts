/**
 * Presents a running member to its backup as a `BackupSource`. The backup reads the entries from
 * the WAL's files by itself. From the member it needs only the status, a copy of `db`, and a hash.
 */
import { mebibytes } from "../../base/units.ts";
import type { Member } from "../../server/member/member.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { BackupSource, LogEnd, SourceStatus, UploadRole } from "./contract.ts";
import { BackupError } from "./errors.ts";

/**
 * A follower begins to upload after this many heartbeat intervals without a message from the
 * leader. Waiting for an election would take too long, since at most 2 s of writes may be lost.
 */
const SILENT_TICKS_MAX = 2;

/** How many recent ends of the log are kept. At the rate of status calls, they cover some seconds. */
const LOG_ENDS_MAX = 32;

/**
 * What autopilot knows of the member's start: whether the member went on without a check of the
 * backup, and whether a person has ordered it to take the backup over.
 */
export type StartFacts = Pick<SourceStatus, "uncheckedAfter" | "takesOver">;

type SourceOptions = Pick<MemberOptions, "dataDir" | "walDir"> &
  Partial<Pick<MemberOptions, "initialAdvertisePeerUrls" | "advertiseClientUrls">>;

/**
 * Returns the source for a member. Its `status` also works after the member has stopped, and then
 * returns the member's last role.
 *
 * @param startFacts returns undefined unless autopilot manages the members
 */
export function sourceOfMember(
  member: Member,
  options: SourceOptions,
  startFacts?: () => StartFacts | undefined,
): BackupSource {
  const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
  let logEnds: readonly LogEnd[] = [];
  return {
    walDir,
    memberDir,

    hasNews: ({ role, appliedIndex }) =>
      uploadRoleOf(member) !== role || member.observe().appliedIndex > appliedIndex,

    status() {
      const end = member.files.logEnd();
      const hasLogGrown = end !== undefined && end.offset !== logEnds.at(-1)?.offset;
      if (hasLogGrown) logEnds = [...logEnds, end].slice(-LOG_ENDS_MAX);
      return Promise.resolve({ logEnds, ...statusOf(member, options, startFacts?.()) });
    },

    async *snapshot() {
      try {
        const copy = await member.files.copyDatabase(new Uint8Array(mebibytes(1)));
        yield* copy.chunks;
      } catch (error) {
        throwReadFailure(member, error);
      }
    },

    async hash() {
      const { hash, hashRevision, compactRevision } = await member.maintenance
        .hashKv({ revision: 0 })
        .catch((error: unknown) => throwReadFailure(member, error));
      return { hash, revision: hashRevision, compactRevision };
    },
  };
}

function statusOf(
  member: Member,
  options: SourceOptions,
  startFacts: StartFacts | undefined,
): Omit<SourceStatus, "logEnds"> {
  const { appliedIndex, appliedTerm, revision } = member.observe();
  const members = member.steering.members();
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ peerUrls }) => peerUrls);
  const peerUrls = members.find(({ id }) => id === member.memberId)?.peerUrls;

  // Without autopilot, the flag with the advertised URLs may be out of date. If there are several
  // voters, the stored addresses are trusted instead, because the voters have found each other
  // there.
  const trustsFlag = startFacts !== undefined || voters.length === 1;
  const movedTo = trustsFlag ? maybeNewUrls(options.initialAdvertisePeerUrls, peerUrls) : undefined;

  return {
    clusterId: memberIdText(member.clusterId),
    role: uploadRoleOf(member),
    appliedIndex,
    term: appliedTerm,
    voters,
    peerUrls,
    clientUrls: options.advertiseClientUrls,
    movedTo,
    presentUrls: [...(movedTo ?? peerUrls ?? []), ...member.steering.connectedUrls()],
    memberIds: members.map(({ id }) => memberIdText(id)),
    revision,
    uncheckedAfter: startFacts?.uncheckedAfter,
    takesOver: startFacts?.takesOver,
    databaseBytes: member.maintenance.status().dbSize,
  };
}

/**
 * Returns the advertised URLs if the member has moved, which means that its cluster has stored none
 * of them.
 */
function maybeNewUrls(
  advertisedUrls: readonly string[] | undefined,
  storedUrls: readonly string[] | undefined,
): readonly string[] | undefined {
  const keepsAnAddress = advertisedUrls?.some((url) => storedUrls?.includes(url) ?? true);
  return keepsAnAddress === false ? advertisedUrls : undefined;
}

/**
 * Throws the error for a failed read of `db`. A stop of the member closes `db` under a read. That
 * is no failure of the disk or of the backup, so it becomes `BACKUP_STOPPED`.
 */
function throwReadFailure(member: Member, error: unknown): never {
  if (!member.isStopped) throw error;
  throw new BackupError("BACKUP_STOPPED", "the member has stopped", { cause: error });
}

function uploadRoleOf({ leadership }: Member): UploadRole {
  if (leadership.isLeader) return "leader";
  const hearsLeader = leadership.hasLeader && leadership.silentTicks <= SILENT_TICKS_MAX;
  return hearsLeader ? "none" : "stand-in";
}
