/**
 * Builds the procedures of `walnut doctor DIR` that need the other members of a cluster: changing
 * the leader, and replacing the member. Such a procedure is called a "way out" (`../ways-out.ts`).
 */
import { shellArguments, shellWord } from "../../../../base/display/shell-word.ts";
import { memberIdText, type Member } from "../../../../storage/membership/member.ts";
import { areMembersInDoubt } from "../../../../recovery/verdict/rules/choose-recovery.ts";
import { identityOf, membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { moveAsideCommands, nameOf } from "./new-directory.ts";
import { LOSES_NOTHING, lossOfKind, type WayOut } from "./way-out.ts";

/** The members that a directory lists, divided into the directory's own member and its peers. */
interface Membership {
  /** The ID of the directory's member in hexadecimal, or null if it is unknown. */
  readonly id: string | null;
  /** The directory's member. It is undefined if the list does not have that ID. */
  readonly self: Member | undefined;
  readonly peers: readonly Member[];
  /** The flag `--endpoints` for the peers. It is empty if their URLs are unknown. */
  readonly endpoints: string;
}

/** Returns `--endpoints` with the client URLs of these members, or nothing if none is known. */
export function endpointsFlag(members: readonly Member[]): string {
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  return urls.length === 0 ? "" : `--endpoints=${shellWord(urls.join(","))}`;
}

/**
 * Returns a sentence for the title of a way whose commands call these members, if they use TLS. No
 * file says where the certificates are, so the user must name them.
 */
export function accessClause(members: readonly Member[]): string {
  const usesTls = members.some(({ clientUrls }) =>
    clientUrls.some((url) => /^(https|unixs):/.test(url)),
  );
  return usesTls ? ". Set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY as for etcdctl" : "";
}

/**
 * Returns the way for a member that may have lost entries which it has acknowledged. A leader
 * remembers the acknowledgement, and does not send those entries again. A new leader first asks
 * each member where its log ends.
 *
 * The files do not show who leads. So the commands move the leadership to two voters in turn, and
 * at least one of them changes the leader.
 *
 * @param repairCommands the commands that repair the directory first, if it needs a repair
 */
export function changeLeaderWay(facts: DirectoryFacts, repairCommands: readonly string[]): WayOut {
  const { id, peers, endpoints } = membershipOf(facts);
  const transfers = peers
    .filter(({ isLearner }) => !isLearner)
    .slice(0, 2)
    .map((voter) => `walnut move-leader ${memberIdText(voter.id)} ${endpoints}`);
  const knowsPeers = id !== null && endpoints !== "";

  const opening = repairCommands.length === 0 ? "" : "Repair the directory. ";
  const title = `${opening}If the other members are running, change the leader before you start this one, because a leader does not send entries again`;
  return {
    action: "change-leader",
    title: title + accessClause(peers),
    ...LOSES_NOTHING,
    needs: "majority",
    commands: knowsPeers ? [...repairCommands, ...transfers] : repairCommands,
  };
}

/**
 * Whether the other voters may form a quorum without this member. That is ruled out only if the
 * cluster is known to have at most two voters, and this member is not known to be a learner.
 */
export function mayPeersHaveQuorum(facts: DirectoryFacts, inferred?: Member): boolean {
  if (areMembersInDoubt(facts)) return true;
  const voterCount = membersOf(facts).filter(({ isLearner }) => !isLearner).length;
  // A count of 0 means that the files list no voters, so their number is unknown.
  if (voterCount === 0 || voterCount > 2) return true;
  return membershipOf(facts, inferred).self?.isLearner === true;
}

/**
 * Returns the way that removes the member from its cluster, and adds it again with an empty data
 * directory. That loses nothing while the other members have a quorum.
 *
 * @param inferred the directory's member if its files do not name it, but the directories of all
 *   other members leave only this one
 */
export function replaceWay(facts: DirectoryFacts, inferred: Member | undefined): WayOut {
  const { id, self, peers, endpoints } = membershipOf(facts, inferred);
  const name = self === undefined ? "NAME" : nameOf(self);
  const mayHaveQuorum = mayPeersHaveQuorum(facts, inferred);

  const inference =
    inferred === undefined
      ? ""
      : `The other directories belong to the other members, so this one belongs to ${name} (${id}), unless it is a copy. `;
  const advice = mayHaveQuorum
    ? "If a majority of the other members is healthy, replace this one"
    : "These files show no majority without this member, so first check the others with walnut doctor --endpoints. If they serve, this member was removed or the cluster has grown: replace it, with an empty data directory, and leave out member add if it was added again. Only if they have no quorum, start one of them once with --force-new-cluster, then add this one again";
  const loss = mayHaveQuorum
    ? LOSES_NOTHING
    : lossOfKind("possible", "the last writes, if the other member has not seen them committed");
  const way = {
    action: "replace-member",
    title: `${inference}${advice}, and start it with --initial-cluster-state=existing${accessClause(peers)}`,
    ...loss,
    needs: "majority",
  } as const;

  const target = endpoints === "" ? "--endpoints=CLIENT_URLS" : endpoints;
  const peerUrls = shellWord(`--peer-urls=${self?.peerUrls.join(",") ?? "URLS"}`);
  const commands = [
    ...(mayHaveQuorum ? [`walnut member remove ${id ?? "ID"} ${target}`] : []),
    ...moveAsideCommands(facts),
    `walnut member add ${shellArguments(name, `${peerUrls} ${target}`)}`,
  ];
  if (self !== undefined && endpoints !== "") return { ...way, commands };

  // The commands have placeholders. The member list of the running cluster shows their values.
  const template: string[] = [];
  if (endpoints === "") {
    template.push("# Replace CLIENT_URLS with the client URLs of the other members.");
  }
  template.push(`walnut member list ${target}`);
  if (self === undefined) {
    template.push("# Replace the words in capitals with the values of this member in that list.");
  }
  return { ...way, commands: [], template: [...template, ...commands] };
}

function membershipOf(facts: DirectoryFacts, inferred?: Member): Membership {
  const id = inferred === undefined ? identityOf(facts).member : memberIdText(inferred.id);
  const members = membersOf(facts);
  const self = members.find((member) => memberIdText(member.id) === id);
  const peers = members.filter((member) => member !== self);
  return { id, self, peers, endpoints: endpointsFlag(peers) };
}
