/**
 * Reads the hashes of several members' keys, with which autopilot finds a member whose data has
 * diverged. Two hashes can be compared only if they are for the same revision and the same compact
 * revision. It uses etcd's `HashKV` request between peers, so members without autopilot respond
 * too.
 */
import { groupsOf } from "../../base/majority.ts";
import type { HashKVResponse } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Member as ClusterMember } from "../../storage/membership/member.ts";
import type { Member } from "../../server/member/member.ts";
import type { LocalIdentity } from "../../storage/membership/peer-transport.ts";
import type { Run } from "../run.ts";
import { ignoreFailure } from "../errors.ts";

/**
 * The comparable hashes, by member ID. This member gets `behind` instead of a hash if it has
 * applied all committed entries, and still lacks the compared revision or compaction. It has then
 * diverged, so `behind` differs from every hash.
 */
export type Hashes = ReadonlyMap<bigint, number | "behind">;

/**
 * Groups the members by their hash, the largest group first. Members without a known hash are left
 * out.
 */
export function groupsByHash<Each extends { readonly id: bigint }>(
  members: readonly Each[],
  hashes: Hashes,
): Each[][] {
  const known = members.filter(({ id }) => hashes.has(id));
  return groupsOf(known, ({ id }) => hashes.get(id));
}

/**
 * Reads the current hash of one peer, and then the hashes of the others at that peer's revision.
 * The result is empty if the first peer does not respond.
 *
 * @param attempt selects the first peer. The peers take turns, because any of them may be the
 *   member that has diverged.
 * @param own this member, if it runs and is compared too
 */
export async function readHashes(
  run: Run,
  local: LocalIdentity,
  peers: readonly ClusterMember[],
  attempt: number,
  own?: Member,
): Promise<Hashes> {
  const { timing } = run.context;
  const fetchHash = (
    { peerUrls }: ClusterMember,
    revision: number,
  ): Promise<HashKVResponse | undefined> =>
    run.ports.transport!.fetchHashKv(peerUrls, revision, local, timing.hashMs).catch(ignoreFailure);

  // 1. Let one peer choose the revision. Revision 0 means the current revision.
  const firstPeer = peers[attempt % peers.length];
  if (firstPeer === undefined) return new Map();
  const reference = await fetchHash(firstPeer, 0);
  if (reference === undefined) return new Map();
  const { revision } = reference.header!;
  const { compactRevision } = reference;

  // 2. Give the other members time to reach that revision.
  await run.pause(timing.busyRoundMs);

  // 3. Ask them. If the chosen revision is also the compact revision, a member may respond with its
  //    hash from before that compaction. So in that case, ask for the current revision instead, and
  //    accept the hash only if that is still the chosen revision.
  const askedRevision = revision === compactRevision ? 0 : revision;
  const hashes = new Map<bigint, number | "behind">([[firstPeer.id, reference.hash]]);
  const addIfComparable = (id: bigint, response: HashKVResponse | undefined): void => {
    if (response?.compactRevision !== compactRevision) return;
    const hashedRevision = askedRevision === 0 ? response.header!.revision : askedRevision;
    if (hashedRevision === revision) hashes.set(id, response.hash);
  };
  const readPeer = async (peer: ClusterMember): Promise<void> => {
    addIfComparable(peer.id, await fetchHash(peer, askedRevision));
  };
  const readOwn = async (member: Member): Promise<void> => {
    await member.steering.confirmQuorum();
    const state = member.observe();
    if (state.revision < revision || state.compactRevision < compactRevision) {
      hashes.set(member.memberId, "behind");
    } else {
      addIfComparable(
        member.memberId,
        await member.maintenance.hashKv({ revision: askedRevision }),
      );
    }
  };
  const peerReads = peers.filter((peer) => peer !== firstPeer).map(readPeer);
  const ownRead = own === undefined ? undefined : readOwn(own).catch(ignoreFailure);
  await Promise.all([...peerReads, ownRead]);
  run.throwIfAborted();
  return hashes;
}
