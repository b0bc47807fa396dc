/**
 * Chooses the member whose log is read.
 *
 * The members have the same entries, but their logs begin and end at different ones. A member that
 * is cut off lacks the newest entries, and a member that has just joined lacks the old ones. So the
 * choice is the member whose log begins first, among those that prove to be current.
 */
import type { Member } from "../../base/proto/generated/etcdserverpb/cluster.ts";
import type { Client } from "../../client/client.ts";
import { isMemberFault } from "../../client/errors.ts";
import { pause } from "../../client/timers.ts";
import { SegmentFollower } from "../../storage/wal/follow/segment-follower.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { RemoteLogError } from "./errors.ts";
import { type Endpoint, MemberConnection } from "./member-connection.ts";
import { MemberDisk, type MemberDiskOptions } from "./member-disk.ts";

/** After the first current member has responded, the others have this long to respond too. */
const GRACE_MS = 200;

export interface Candidate {
  readonly connection: MemberConnection;
  /** Whether the member had every acknowledged write. Without a quorum, none can prove that. */
  readonly isCurrent: boolean;
  readonly members: readonly { readonly id: bigint; readonly name: string }[];
  /** The first entry of its log. */
  readonly firstIndex: number;
}

/**
 * Asks all endpoints at once. If none is current, it returns the member that has applied most.
 *
 * @throws RemoteLogError or RpcError if no member serves its log
 */
export async function chooseMember(
  endpoints: readonly Endpoint[],
  options: MemberDiskOptions,
): Promise<Candidate> {
  const candidates: (Candidate | undefined)[] = endpoints.map(() => undefined);
  const errors: unknown[] = [];
  const graceEnd = Promise.withResolvers<void>();
  const search = new AbortController();
  const probes = endpoints.map(async (endpoint, position) => {
    try {
      const candidate = await probe(endpoint, options);
      candidates[position] = candidate;
      if (candidate.isCurrent) graceEnd.resolve(pause(GRACE_MS, search.signal));
    } catch (error) {
      errors.push(error);
    }
  });
  await Promise.race([Promise.all(probes), graceEnd.promise]);
  search.abort();

  const [best] = candidates.filter((candidate) => candidate !== undefined).sort(byPreference);
  if (best !== undefined) return best;

  // A rejection says more than a member that is down.
  const isDenial = (error: unknown): boolean =>
    error instanceof RemoteLogError && error.code === "LOG_DENIED";
  throw errors.find(isDenial) ?? errors.find((error) => !isMemberFault(error)) ?? errors[0];
}

function byPreference(a: Candidate, b: Candidate): number {
  if (a.isCurrent !== b.isCurrent) return a.isCurrent ? -1 : 1;
  if (a.isCurrent) return a.firstIndex - b.firstIndex;
  return b.connection.appliedIndex - a.connection.appliedIndex;
}

async function probe(endpoint: Endpoint, options: MemberDiskOptions): Promise<Candidate> {
  const { client } = endpoint;
  const connection = await MemberConnection.open(endpoint);

  // A linearizable read returns once the member has applied all that the cluster has committed.
  const currentMembers = await maybeMembersOf(client, true);
  const members = currentMembers ?? (await maybeMembersOf(client, false)) ?? [];
  await connection.refresh();

  return {
    connection,
    isCurrent: currentMembers !== undefined,
    members: members.map(({ ID, name }) => ({ id: BigInt.asUintN(64, ID), name })),
    firstIndex: await firstIndexOf(new MemberDisk(connection, { ...options, keepsCopies: false })),
  };
}

/** Returns undefined if the member cannot serve the read, as without a quorum or as a learner. */
async function maybeMembersOf(
  client: Client,
  isLinearizable: boolean,
): Promise<readonly Member[] | undefined> {
  try {
    const { members } = await client.memberList(isLinearizable);
    return members;
  } catch (error) {
    if (isMemberFault(error)) return undefined;
    throw error;
  }
}

/** The name of a log's very first segment does not show that the member began with a snapshot. */
async function firstIndexOf(disk: MemberDisk): Promise<number> {
  const { walDir } = disk.layout;
  const [oldest] = await listSegments(disk, walDir);
  if (oldest === undefined) return Infinity;
  if (oldest.sequence > 0) return oldest.index;

  const file = await disk.open(joinPath(walDir, oldest.name), "read");
  const records = await new SegmentFollower(file, oldest).next();
  return records?.firstIndex ?? Infinity;
}
