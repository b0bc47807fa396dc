/** The verdict on a directory as text and as JSON (docs/tools/doctor.md). Pure. */
import { shellPath } from "../../base/shell-word.js";
import type { IndexRange } from "../../storage/wal/index.js";
import {
  contentOf,
  historyOf,
  identityOf,
  membersOf,
  ownContentOf,
  ownerOf,
  type Verdict,
} from "../../tools/doctor/judge.js";
import type { DirectoryFacts } from "../../tools/doctor/read-directory.js";
import { describeLoss, type WayOut } from "../../tools/doctor/ways-out.js";
import { humanBytes } from "../commands/go-text.js";

/** One object for each directory. */
export function verdictJson(facts: DirectoryFacts, verdict: Verdict, ways: readonly WayOut[]): object {
  const { log, db, snapshots } = facts;
  const content = contentOf(facts);
  return {
    directory: facts.directory,
    ...identityOf(facts),
    log: {
      folder: facts.layout.walDir,
      ranges: historyOf(facts)?.ranges ?? [],
      damage: log.state === "damaged" ? log.damage : [],
    },
    snapshots: snapshots.filter(({ state }) => state === "usable").map(({ index }) => index),
    db: {
      state: db.state,
      consistentIndex: content?.facts.consistentIndex ?? null,
      revision: db.state === "ok" ? db.content.revision : null,
      bytes: db.bytes,
    },
    starts: verdict.starts,
    code: verdict.refusal?.code ?? null,
    verdict: verdict.kind,
    lost: verdict.lost,
    waysOut: ways,
  };
}

/** A fact on a part of the directory. Without a name, it belongs to the part before. */
interface FactLine {
  readonly name: string;
  readonly text: string;
}

/** The text without the ways out: which member, what is in the directory, and the verdict in sentences. */
export function verdictParts(
  facts: DirectoryFacts,
  verdict: Verdict,
): { readonly owner: string; readonly facts: readonly FactLine[]; readonly summary: readonly string[] } {
  const others: string[] = [];
  if (facts.log.state !== "missing" && historyOf(facts) === undefined)
    others.push("The log belongs to another member.");
  if (contentOf(facts) !== ownContentOf(facts)) others.push("db belongs to another cluster.");
  return { owner: describeOwner(facts), facts: factLines(facts), summary: [...summary(facts, verdict), ...others] };
}

/** The same for a person. */
export function verdictText(facts: DirectoryFacts, verdict: Verdict, ways: readonly WayOut[]): string[] {
  const parts = verdictParts(facts, verdict);
  const known = parts.facts.map(({ name, text }) => `  ${name.padEnd(11)}${text}`);
  const lines = [`${facts.directory}  ${parts.owner}`, "", ...known, "", ...parts.summary];
  for (const { title, loses, commands: exact, template } of ways) {
    const commands = template ?? exact;
    lines.push("", `${title}${loses === null ? "" : ` (loses ${loses})`}${commands.length === 0 ? "." : ":"}`);
    lines.push(...commands.map((command) => `  ${command}`));
  }
  return lines;
}

function describeOwner(facts: DirectoryFacts): string {
  const { member, cluster } = identityOf(facts);
  const isOneOfSeveral = membersOf(facts).length > 1;
  const name = isOneOfSeveral ? (ownerOf(facts)?.name ?? "") : "";
  const self = name === "" ? member : `${name} (${member})`;
  const who = member === null ? "unknown member" : `member ${self}${cluster === null ? "" : ` of cluster ${cluster}`}`;
  const version = contentOf(facts)?.clusterVersion?.replace(/\.0$/, "");
  return `${who}${version === undefined ? "" : `, version ${version}`}`;
}

function factLines(facts: DirectoryFacts): FactLine[] {
  const { log, snapshots, db } = facts;
  const lines: FactLine[] = [];
  const line = (name: string, text: string): void => void lines.push({ name, text });
  if (log.state === "missing") line("log", `missing: no segment in ${facts.layout.walDir}`);
  else {
    line("log", describeRanges(historyOf(facts)?.ranges ?? []));
    const damage = log.state === "damaged" ? log.damage : [];
    for (const { segment, offset, reason } of damage.slice(0, 5)) {
      line("", `damaged at ${segment}, byte ${offset}: ${reason}`);
    }
    if (damage.length > 5) line("", `and at ${damage.length - 5} other places`);
  }
  const names = snapshots.map(({ index, state }) => (state === "usable" ? String(index) : `${index} (${state})`));
  line("snapshots", names.length === 0 ? "none" : names.join(", "));
  line("db", describeDatabase(facts));
  if (db.state === "damaged") line("", db.refusal.detail);
  return lines;
}

function describeRanges(ranges: readonly IndexRange[]): string {
  if (ranges.length === 0) return "no entries";
  return `entries ${ranges.map(({ low, high }) => (low === high ? String(low) : `${low} to ${high}`)).join(", ")}`;
}

function describeDatabase(facts: DirectoryFacts): string {
  const { db } = facts;
  if (db.state === "locked") return "not checked: in use by a server";
  if (db.state !== "ok") return db.state;
  const { revision, facts: stored } = db.content;
  return `consistent index ${stored.consistentIndex}, revision ${revision}, ${humanBytes(db.bytes)}`;
}

function summary(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { refusal, plan, lost, kind, memberCount } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") {
    return [
      "A server uses this directory. db was not checked, because the server has locked it and keeps changing it.",
      "There is no verdict on the next start. Stop the server and run this command again to get one.",
    ];
  }
  const lines: string[] = [];
  if (refusal !== undefined) lines.push(`Does not start: ${refusal.code}: ${withoutAdvice(refusal.detail)}.`);
  else if (kind === "healthy") lines.push("Healthy: no repair is needed.");
  else if (kind === "repairable") lines.push(`Walnut starts, and repairs the directory: ${repairs(facts, plan!)}.`);
  else lines.push(plan === undefined ? "Starts as a new member." : "Starts, but without everything that was written.");
  if (kind === "healthy") return lines;
  if (facts.db.state === "damaged" && facts.db.refusal.code === "DATA_DIR_UNUSABLE") {
    lines.push("Whether data is lost is unknown until db can be opened.");
  } else if (lost === null) {
    const elsewhere = memberCount > 1 && refusal !== undefined ? ", if a majority of the other members is healthy" : "";
    lines.push(`Nothing is lost${elsewhere}.`);
  } else {
    const isCertain = lost.entries !== null;
    lines.push(isCertain ? `Lost: ${describeLoss(lost.entries)}: ${lost.reason}.` : `Possibly lost: ${lost.reason}.`);
  }
  return plan === undefined ? lines : [...lines, ...etcdAdvice(facts, plan, kind)];
}

/** The verdict applies to Walnut. This is the advice for a user of etcd, for a directory on which Walnut starts. */
function etcdAdvice(facts: DirectoryFacts, plan: NonNullable<Verdict["plan"]>, kind: Verdict["kind"]): string[] {
  const command = `  walnut --data-dir ${shellPath(facts.directory)} …`;
  if (isEtcdStuck(facts)) {
    return [
      "",
      "etcd does not start, because db is missing or older than the newest snapshot. Start the member once with Walnut",
      "and the same flags, and stop it when it serves clients: then etcd starts, too.",
      command,
    ];
  }
  if (kind !== "repairable") return [];
  if (plan.end === "whole" && plan.database !== "received") {
    return ["", "etcd starts, too, and does the same. Start the member as before."];
  }
  // etcd recognizes a torn write only by a sector of zeros, so no promise is made for it.
  return [
    "",
    "etcd usually starts, too. If it does not, start the member once with Walnut and the same flags, and stop it when",
    "it serves clients.",
    command,
  ];
}

/** Whether etcd would need a database that the leader sent: unlike Walnut, it does not go back to an older snapshot. */
function isEtcdStuck(facts: DirectoryFacts): boolean {
  const newest = Math.max(0, ...facts.snapshots.filter(({ state }) => state === "usable").map(({ index }) => index));
  return facts.start?.received === undefined && (contentOf(facts)?.facts.consistentIndex ?? 0) < newest;
}

/** The ways out follow in the output, with commands. */
function withoutAdvice(detail: string): string {
  return detail.replace(/; nothing was changed: .*/s, "").replace(/\.$/, "");
}

/** What a start does before it serves, as clauses. */
function repairs(facts: DirectoryFacts, plan: NonNullable<Verdict["plan"]>): string {
  const { log } = facts.start!;
  const steps: string[] = [];
  if (plan.database === "received") steps.push("it installs the database that the leader sent");
  if (plan.rebuilds)
    steps.push(`it applies the log again from entry ${(contentOf(facts)?.facts.consistentIndex ?? 0) + 1} on`);
  if (plan.end === "torn") steps.push(`it cuts off the torn end of the log after entry ${log.lastIndex}`);
  if (plan.end === "fetch") steps.push(`the leader sends the entries after ${log.lastIndex} again`);
  return steps.join(", and ");
}
