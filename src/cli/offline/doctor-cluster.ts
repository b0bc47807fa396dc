/** Compares the directories of several members of a cluster: which one is the newest, and what to do with the others. Pure. */
import { shellPath, shellWord } from "../../base/shell-word.js";
import { memberIdText } from "../../storage/membership/member.js";
import { groupByCluster, inferOwner, type ClusterDirectories, type Examined } from "../../tools/doctor/clusters.js";
import { contentOf, historyOf, identityOf, membersOf, ownerOf } from "../../tools/doctor/judge.js";

/**
 * Lines about each cluster of which there are several members.
 *
 * @param unreadable the directories for which there is no verdict
 */
export function compareMembers(examined: readonly Examined[], unreadable: readonly string[] = []): string[] {
  const clusters = groupByCluster(examined);
  const unplaced = clusters
    .filter(({ id, directories }) => id === null && directories.length === 1)
    .map(({ directories }) => directories[0]!.facts)
    .filter((facts) => membersOf(facts).length !== 1); // a cluster of its own
  // Each of these may be a member of any of the clusters.
  const unknown = [...unplaced.map(({ directory }) => directory), ...unreadable];
  return clusters.flatMap((cluster) => (cluster.directories.length < 2 ? [] : describeCluster(cluster, unknown)));
}

const isRunning = ({ verdict }: Examined): boolean => verdict.refusal?.code === "DATA_DIR_LOCKED";

const namesOf = (members: readonly Examined[]): string => members.map(({ facts }) => facts.directory).join(", ");

/** Last term and last index that a member has: raft's order of how up to date a log is. */
function progressOf({ facts, verdict }: Examined): { readonly term: number; readonly index: number } {
  const history = historyOf(facts);
  const content = contentOf(facts)?.facts;
  const index = verdict.recovery?.reach ?? Math.max(history?.lastIndex ?? 0, content?.consistentIndex ?? 0);
  return { term: Math.max(history?.termAt(index) ?? 0, content?.consistentIndex === index ? content.term : 0), index };
}

function describeCluster({ id, directories: members }: ClusterDirectories, unknown: readonly string[]): string[] {
  const ranked = [...members].sort((a, b) => {
    const [x, y] = [progressOf(a), progressOf(b)];
    return y.term - x.term || y.index - x.index;
  });
  const newest = ranked[0]!;
  const { index, term } = progressOf(newest);
  const count = Math.max(...members.map(({ verdict }) => verdict.memberCount));
  const majority = Math.floor(count / 2) + 1;
  const healthy = members.filter((each) => isRunning(each) || (each.verdict.starts && each.verdict.kind !== "lossy"));
  const running = healthy.filter(isRunning);
  const starting = healthy.filter((each) => !isRunning(each));
  const others = members.filter((each) => !healthy.includes(each));
  const lines = [
    "",
    `Cluster ${id ?? "with an unknown ID"}: ${members.length} of ${count} members`,
    `  newest     ${newest.facts.directory}, up to entry ${index} of term ${term}`,
    ...(running.length === 0 ? [] : [`  running    ${namesOf(running)} (db not checked)`]),
    ...(running.length > 0 && starting.length === 0 ? [] : [`  start      ${namesOf(starting) || "none"}`]),
    ...(others.length === 0 ? [] : [`  damaged    ${namesOf(others)}`]),
    ...(unknown.length === 0 ? [] : [`  unknown    ${unknown.join(", ")} (may belong to this cluster)`]),
    "",
  ];
  const copies = copiedMember(members);
  if (copies.length > 0) return [...lines, ...copies];
  if (healthy.length >= majority) {
    const isAll = others.length === 0 && unknown.length === 0;
    if (isAll && running.length === 0) return [...lines, "All of these members start. Keep them all."];
    if (isAll) return [...lines, "Each of these members is running or starts. Keep them all."];
    const first = running.length === 0 ? "A majority starts" : "A majority is running or starts";
    return [...lines, `${first}. Keep these members and start them first; then repair or replace the others as above.`];
  }
  const repaired = members.filter(
    (each) => isRunning(each) || each.verdict.starts || each.verdict.recovery !== undefined,
  );
  if (repaired.length >= majority) {
    return [
      ...lines,
      "No majority starts. Repair these members as above before you start the cluster, the newest one first.",
    ];
  }
  // A new cluster is the last resort: the members that were not examined may complete a majority.
  if (repaired.length + count - members.length >= majority) {
    lines.push(
      `Check the other members first: if ${majority} of all ${count} start, keep them, and repair or replace the rest as above.`,
      "The following applies only if they do not.",
      "",
    );
  }
  return [...lines, ...restoreAll(newest, members)];
}

/** Lines about directories with the log of the same member: started together, they would break the cluster. */
function copiedMember(members: readonly Examined[]): string[] {
  const owners = members.map(({ facts }) => identityOf(facts).member);
  const owner = owners.find((id, i) => id !== null && owners.indexOf(id) !== i);
  if (owner === undefined) return [];
  const folders = members.filter((_, i) => owners[i] === owner).map(({ facts }) => facts.directory);
  const name = ownerOf(members.find((_, i) => owners[i] === owner)!.facts)?.name ?? "";
  return [
    `${folders.join(" and ")} have the log of the same member, ${name === "" ? owner : `${name} (${owner})`}.`,
    "Start only the one that is in its place. Put the log of the other member back from a copy, or replace that member.",
  ];
}

/** The last resort: a new cluster from the newest `db`, with the same names and URLs. */
function restoreAll(newest: Examined, members: readonly Examined[]): string[] {
  const source = [newest, ...members].find(({ facts }) => facts.db.state === "ok");
  const known = source === undefined ? [] : contentOf(source.facts)!.members;
  if (source === undefined || known.length === 0)
    return ["No majority can be repaired, and no db is readable: restore a backup."];
  const cluster = known.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(",");
  const lines = ["No majority can be repaired. Make a new cluster from the newest readable db:"];
  const db = shellPath(source.facts.layout.dbPath);
  const moves: string[] = [];
  for (const { facts } of members) {
    const owner = identityOf(facts).member;
    const self = known.find(({ id }) => memberIdText(id) === owner) ?? inferOwner(facts, members);
    const { directory } = facts;
    if (self === undefined && owner !== null) continue; // no longer a member
    if (self === undefined)
      lines.push(`  # Replace NAME and URLS with the name and the peer URLs of the member of ${directory}.`);
    const flags = [
      `--name=${self?.name ?? "NAME"}`,
      `--initial-cluster=${cluster}`,
      `--initial-advertise-peer-urls=${self?.peerUrls.join(",") ?? "URLS"}`,
      `--data-dir=${directory}.restored`,
    ];
    lines.push(`  walnut snapshot restore ${db} --skip-hash-check ${flags.map(shellWord).join(" ")}`);
    moves.push(`  mv ${shellPath(directory)} ${shellPath(`${directory}.broken`)}`);
    moves.push(`  mv ${shellPath(`${directory}.restored`)} ${shellPath(directory)}`);
  }
  return [...lines, ...moves];
}
