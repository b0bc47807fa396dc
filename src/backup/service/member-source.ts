/** A running member as the source of a backup. */
import { mebibytes } from "../../base/units.js";
import { layoutOf } from "../../storage/data-directory/index.js";
import { memberIdText } from "../../storage/membership/member.js";
import type { Member, MemberOptions } from "../../server/member/index.js";
import type { BackupSource, Duty, LogEnd } from "./contract.js";

/** Heartbeats without a message from the leader, after which a follower stands in. An election takes too long for a loss of 2 s at most. */
const SILENT_TICKS_MAX = 2;
/** Those of some seconds, at the rate at which the status is asked for. */
const LOG_ENDS_MAX = 32;

/** `status` also works after the member has stopped, and then has the duty that it had last. */
export function sourceOfMember(
  member: Member,
  options: Pick<MemberOptions, "dataDir" | "walDir">,
  uncheckedAfter?: () => number | undefined,
): BackupSource {
  const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
  let logEnds: readonly LogEnd[] = [];
  return {
    walDir,
    memberDir,
    status: () => {
      const { appliedIndex, appliedTerm, revision } = member.observe();
      const end = member.files.logEnd();
      if (end !== undefined && end.offset !== logEnds.at(-1)?.offset) logEnds = [...logEnds, end].slice(-LOG_ENDS_MAX);
      return Promise.resolve({
        logEnds,
        clusterId: memberIdText(member.clusterId),
        duty: dutyOf(member),
        appliedIndex,
        term: appliedTerm,
        voters: member.steering.members().flatMap(({ isLearner, peerUrls }) => (isLearner ? [] : [peerUrls])),
        memberIds: member.steering.members().map(({ id }) => memberIdText(id)),
        revision,
        uncheckedAfter: uncheckedAfter?.(),
        databaseBytes: member.maintenance.status().dbSize,
      });
    },
    async *snapshot() {
      yield* (await member.files.copyDatabase(new Uint8Array(mebibytes(1)))).chunks;
    },
    hash: async () => {
      const { hash, hashRevision: revision, compactRevision } = await member.maintenance.hashKv({ revision: 0 });
      return { hash, revision, compactRevision };
    },
  };
}

function dutyOf({ leadership }: Member): Duty {
  if (leadership.isLeader) return "leader";
  return leadership.hasLeader && leadership.silentTicks <= SILENT_TICKS_MAX ? "none" : "stand-in";
}
