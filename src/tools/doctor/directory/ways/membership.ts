/** The ways out that need the other members of a cluster. Pure. */
import { shellArguments, shellWord } from "../../../../base/display/shell-word.ts";
import { memberIdText, type Member } from "../../../../storage/membership/member.ts";
import { areMembersInDoubt } from "../../../../recovery/verdict/rules/choose-recovery.ts";
import { identityOf, membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { moveAsideCommands, nameOf } from "./new-directory.ts";
import { LOSES_NOTHING, losing, type WayOut } from "./way-out.ts";

/** The flag with the client URLs of these members; empty if they are not known. */
export function endpointsFlag(members: readonly Member[]): string {
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  return urls.length === 0 ? "" : `--endpoints=${shellWord(urls.join(","))}`;
}

/**
 * A clause for the title of commands that call these members. No file says where the certificates
 * are.
 */
export function accessClause(members: readonly Member[]): string {
  const usesTls = members.some(({ clientUrls }) =>
    clientUrls.some((url) => /^(https|unixs):/.test(url)),
  );
  return usesTls ? ". Set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY as for etcdctl" : "";
}

/**
 * A leader remembers what a member has acknowledged, and does not send it again. A new leader asks
 * first. At least one of the two commands changes the leader, whoever it is.
 */
export function changeLeaderWay(facts: DirectoryFacts, before: readonly string[]): WayOut {
  const { id, others, endpoints } = clusterOf(facts);
  const transfers = others
    .filter(({ isLearner }) => !isLearner)
    .slice(0, 2)
    .map((each) => `walnut move-leader ${memberIdText(each.id)} ${endpoints}`);
  const first = before.length === 0 ? "" : "Repair the directory. ";
  const title = `${first}If the other members are running, change the leader before you start this one, because a leader does not send entries again`;
  return {
    action: "change-leader",
    title: title + accessClause(others),
    ...LOSES_NOTHING,
    needs: "majority",
    commands: id === null || endpoints === "" ? before : [...before, ...transfers],
  };
}

/** Whether the other voters may be a majority. In a cluster that is known to have two, they are not. */
export function mayRunWithout(facts: DirectoryFacts, inferred?: Member): boolean {
  if (areMembersInDoubt(facts)) return true;
  const voters = membersOf(facts).filter(({ isLearner }) => !isLearner);
  return (
    voters.length === 0 || voters.length > 2 || clusterOf(facts, inferred).self?.isLearner === true
  );
}

/** The other members have everything. */
export function replaceWay(facts: DirectoryFacts, inferred: Member | undefined): WayOut {
  const { id, self, others, endpoints } = clusterOf(facts, inferred);
  const name = self === undefined ? "NAME" : nameOf(self);
  const reason =
    inferred === undefined
      ? ""
      : `The other directories belong to the other members, so this one belongs to ${name} (${id}), unless it is a copy. `;
  const hasMajority = mayRunWithout(facts, inferred);
  const first = hasMajority
    ? "If a majority of the other members is healthy, replace this one"
    : "These files show no majority without this member, so first check the others with walnut doctor --endpoints. If they serve, this member was removed or the cluster has grown: replace it, with an empty data directory, and leave out member add if it was added again. Only if they have no quorum, start one of them once with --force-new-cluster, then add this one again";
  const target = endpoints === "" ? "--endpoints=CLIENT_URLS" : endpoints;
  const peerUrls = shellWord(`--peer-urls=${self?.peerUrls.join(",") ?? "URLS"}`);
  const commands = [
    ...(hasMajority ? [`walnut member remove ${id ?? "ID"} ${target}`] : []),
    ...moveAsideCommands(facts),
    `walnut member add ${shellArguments(name, `${peerUrls} ${target}`)}`,
  ];
  const way = {
    action: "replace-member",
    title: `${reason}${first}, and start it with --initial-cluster-state=existing${accessClause(others)}`,
    ...(hasMajority
      ? LOSES_NOTHING
      : losing("possible", "the last writes, if the other member has not seen them committed")),
    needs: "majority",
  } as const;
  if (self !== undefined && endpoints !== "") return { ...way, commands };
  const template = [
    ...(endpoints === ""
      ? ["# Replace CLIENT_URLS with the client URLs of the other members."]
      : []),
    `walnut member list ${target}`,
    ...(self === undefined
      ? ["# Replace the words in capitals with the values of this member in that list."]
      : []),
    ...commands,
  ];
  return { ...way, commands: [], template };
}

/** This member, the others, and a flag with the URLs of the others; empty if they are not known. */
function clusterOf(
  facts: DirectoryFacts,
  inferred?: Member,
): {
  readonly id: string | null;
  readonly self: Member | undefined;
  readonly others: readonly Member[];
  readonly endpoints: string;
} {
  const id = inferred === undefined ? identityOf(facts).member : memberIdText(inferred.id);
  const members = membersOf(facts);
  const self = members.find((each) => memberIdText(each.id) === id);
  const others = members.filter((each) => each !== self);
  return { id, self, others, endpoints: endpointsFlag(others) };
}
