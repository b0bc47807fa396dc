/**
 * The ways out of a verdict, with commands for a shell. Pure.
 *
 * The commands work exactly as printed: names, URLs and IDs come from the directory, and paths are quoted. What needs values from the user is a
 * `template`.
 */
import { shellArguments, shellPath, shellWord } from "../../base/shell-word.js";
import { memberIdText, type Member } from "../../storage/membership/member.js";
import type { IndexRange } from "../../storage/wal/index.js";
import { doctorCommand } from "../../server/member/start/refusal.js";
import { identityOf, isDatabaseForeign, lastKnownIndex, membersOf, type Verdict } from "./judge.js";
import type { DirectoryFacts } from "./read-directory.js";

/** A way to get a serving member again. */
export interface WayOut {
  readonly title: string;
  /** What is lost on this way; null for nothing. */
  readonly loses: string | null;
  readonly commands: readonly string[];
  /** Instead of `commands`, where the directory does not have all values: lines for a shell with placeholders in capitals. */
  readonly template?: readonly string[];
}

/**
 * The best way first. Empty when a start succeeds and needs no help.
 *
 * @param inferred the member of a directory that does not name it, from `inferOwner`
 */
export function waysOut(facts: DirectoryFacts, verdict: Verdict, inferred?: Member): WayOut[] {
  const { refusal, recovery, memberCount } = verdict;
  if (refusal === undefined && verdict.kind !== "lossy") {
    const isBehind = verdict.plan?.end === "fetch" || verdict.plan?.end === "torn";
    return memberCount > 1 && isBehind ? [changeLeaderWay(facts, [])] : [];
  }
  if (refusal?.code === "DATA_DIR_LOCKED") return [];
  if (refusal?.code === "DATA_DIR_UNUSABLE") return [ownerWay(facts)];
  if (refusal?.code === "DATA_DIR_NEWER" || refusal?.code === "CLUSTER_DOWNGRADING") {
    return [{ title: refusal.detail.charAt(0).toUpperCase() + refusal.detail.slice(1), loses: null, commands: [] }];
  }
  const ways: WayOut[] = [];
  if (recovery !== undefined) ways.push(...repairWays(facts, verdict));
  if (memberCount > 1) ways.push(replaceWay(facts, inferred));
  else if (!isDatabaseForeign(facts, refusal)) ways.push(...restoreWays(facts));
  if (recovery === undefined && memberCount <= 1) {
    ways.push({ title: "Restore the newest backup", loses: "all writes since that backup", commands: [] });
  }
  return ways;
}

function ownerWay({ directory, layout, walDir, hasLogFolder }: DirectoryFacts): WayOut {
  const paths = [layout.memberDir, ...(walDir === undefined || !hasLogFolder ? [] : [walDir])].map(shellPath).join(" ");
  return {
    title: "As root, give the files to the owner of the directory, and check it again",
    loses: null,
    commands: [
      `chown -R --reference=${shellPath(directory)} ${paths}`,
      `chmod -R u+rwX ${paths}`,
      doctorCommand({ dataDir: directory, walDir }),
    ],
  };
}

function repairWays(facts: DirectoryFacts, { recovery, lost, memberCount }: Verdict): WayOut[] {
  const { from, healedAt } = recovery!;
  const command = `${doctorCommand({ dataDir: facts.directory, walDir: facts.walDir })} --fix`;
  const loses = lost === null ? null : describeLoss(lost.entries);
  const title = {
    db: "Replace the log with a new one that starts from db",
    received: "Install the database that the leader had sent",
    log: "Apply the log again from its beginning",
    "without-db": "Move db aside: the next start makes it again from the log",
  }[from];
  const commands = [lost === null ? command : `${command} --accept-loss`];
  if (memberCount < 2 || healedAt === undefined) return [{ title, loses, commands }];
  return [
    changeLeaderWay(facts, commands),
    { title: `${title}, while the other members are stopped`, loses, commands },
  ];
}

/**
 * A leader remembers what a member has acknowledged, and does not send it again. A new leader asks first. At least one of the two commands
 * changes the leader, whoever it is.
 */
function changeLeaderWay(facts: DirectoryFacts, before: readonly string[]): WayOut {
  const { id, others, endpoints } = clusterOf(facts);
  const transfers = others
    .filter(({ isLearner }) => !isLearner)
    .slice(0, 2)
    .map((each) => `walnut move-leader ${memberIdText(each.id)} ${endpoints}`);
  const first = before.length === 0 ? "" : "Repair the directory. ";
  const title = `${first}If the other members are running, change the leader before you start this one, because a leader does not send entries again`;
  return { title, loses: null, commands: id === null || endpoints === "" ? before : [...before, ...transfers] };
}

/** For example `entries 12 to 17`. */
export function describeLoss(entries: IndexRange | null): string {
  if (entries === null) return "entries at the end of the log, if there were any";
  return entries.low === entries.high ? `entry ${entries.low}` : `entries ${entries.low} to ${entries.high}`;
}

/** For a cluster of one: what etcd's own tools can do, too. */
function restoreWays(facts: DirectoryFacts): WayOut[] {
  const { db, layout, directory, walDir } = facts;
  if (db.state !== "ok" || db.content.members.length !== 1) return [];
  const { facts: stored, members } = db.content;
  const [member] = members as [Member];
  const name = member.name === "" ? "default" : member.name;
  const end = lastKnownIndex(facts);
  const loses = stored.consistentIndex < end ? describeLoss({ low: stored.consistentIndex + 1, high: end }) : null;
  const restored = `${directory}.restored`;
  const flags = [
    `--name=${name}`,
    `--initial-cluster=${member.peerUrls.map((url) => `${name}=${url}`).join(",")}`,
    `--initial-advertise-peer-urls=${member.peerUrls.join(",")}`,
    `--data-dir=${restored}`,
    ...(walDir === undefined ? [] : [`--wal-dir=${walDir}.restored`]),
  ];
  const commands = [
    `walnut snapshot restore ${shellPath(layout.dbPath)} --skip-hash-check ${flags.map(shellWord).join(" ")}`,
    `mv ${shellPath(directory)} ${shellPath(`${directory}.broken`)}`,
    `mv ${shellPath(restored)} ${shellPath(directory)}`,
  ];
  if (walDir !== undefined) {
    commands.push(...moveLogAside(facts), `mv ${shellPath(`${walDir}.restored`)} ${shellPath(walDir)}`);
  }
  return [{ title: "Or make a new directory from db (`etcdutl snapshot restore` works, too)", loses, commands }];
}

/** For a separate folder of the log, if it still exists. */
function moveLogAside({ walDir, hasLogFolder }: DirectoryFacts): string[] {
  return walDir === undefined || !hasLogFolder ? [] : [`mv ${shellPath(walDir)} ${shellPath(`${walDir}.broken`)}`];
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
  const urls = others.flatMap(({ clientUrls }) => clientUrls);
  return { id, self, others, endpoints: urls.length === 0 ? "" : `--endpoints=${shellWord(urls.join(","))}` };
}

/** For a larger cluster: the other members have everything. */
function replaceWay(facts: DirectoryFacts, inferred: Member | undefined): WayOut {
  const { id, self, endpoints } = clusterOf(facts, inferred);
  const { directory } = facts;
  const name = self === undefined ? "NAME" : self.name === "" ? "default" : self.name;
  const reason =
    inferred === undefined
      ? ""
      : `The other directories belong to the other members, so this one belongs to ${name} (${id}), unless it is a copy. `;
  const title = `${reason}If a majority of the other members is healthy, replace this one, and start it with --initial-cluster-state=existing`;
  const target = endpoints === "" ? "--endpoints=CLIENT_URLS" : endpoints;
  const peerUrls = shellWord(`--peer-urls=${self?.peerUrls.join(",") ?? "URLS"}`);
  const commands = [
    `walnut member remove ${id ?? "ID"} ${target}`,
    `mv ${shellPath(directory)} ${shellPath(`${directory}.broken`)}`,
    ...moveLogAside(facts),
    `walnut member add ${shellArguments(name, `${peerUrls} ${target}`)}`,
  ];
  if (self !== undefined && endpoints !== "") return { title, loses: null, commands };
  const template = [
    ...(endpoints === "" ? ["# Replace CLIENT_URLS with the client URLs of the other members."] : []),
    `walnut member list ${target}`,
    ...(self === undefined ? ["# Replace the words in capitals with the values of this member in that list."] : []),
    ...commands,
  ];
  return { title, loses: null, commands: [], template };
}
