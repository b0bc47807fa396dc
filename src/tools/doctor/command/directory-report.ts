/**
 * Formats the verdict on one data directory as text and as JSON
 * (docs/reference/recovery.md#walnut-doctor-dir). Nothing here does I/O.
 *
 * The text names the member, lists the facts about its files, states the verdict in the sentences
 * of `verdict-summary.ts`, and ends with the ways out.
 */
import { damageLines, salvageJson } from "../../../recovery/salvage/report-text.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import {
  identityOf,
  membersOf,
  ownerOf,
  quorumOf,
} from "../../../recovery/verdict/rules/membership.ts";
import { contentOf, historyOf } from "../../../recovery/verdict/rules/own-files.ts";
import { findUnchecked } from "../../../recovery/verdict/unchecked.ts";
import type { Verdict } from "../../../recovery/verdict/verdict.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import type { WayOut } from "../directory/ways-out.ts";
import type { KnownBackup } from "../directory/ways/new-directory.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { stepHeading } from "./report-parts.ts";
import { isOfTwoClusters, quorumAdvice, summaryLines } from "./verdict-summary.ts";

/** The text lists at most this many damaged locations of the log. The JSON has all of them. */
const DAMAGE_SHOWN_MAX = 5;
const LABEL_WIDTH = 11;

/** A fact about one part of the directory. */
interface FactLine {
  /** The part, such as `log` or `db`. It is empty if the line continues the previous part. */
  readonly name: string;
  readonly text: string;
}

/** The text of a verdict without its ways out. `walnut open` shows these parts, too. */
interface VerdictParts {
  /** The member and the cluster to which the directory belongs. */
  readonly owner: string;
  readonly facts: readonly FactLine[];
  /** The verdict in sentences. */
  readonly summary: readonly string[];
}

/** Returns the JSON object for one directory (docs/reference/json.md). */
export function verdictJson(
  facts: DirectoryFacts,
  verdict: Verdict,
  ways: readonly WayOut[],
): object {
  const { log, db, snapshots, salvage } = facts;
  const content = db.state === "ok" || db.state === "damaged" ? db.content : undefined;
  return {
    directory: facts.directory,
    ...shownIdentity(facts, verdict),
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
      previousIndex: facts.previous?.content.facts.consistentIndex ?? null,
    },
    starts: verdict.starts,
    code: verdict.refusal?.code ?? null,
    verdict: verdict.kind,
    quorum: verdict.memberCount === 0 ? null : quorumOf(facts, verdict),
    conditions: verdict.conditions,
    lost: verdict.lost,
    signs: facts.signs,
    notChecked: findUnchecked(facts, verdict),
    salvage: salvage === undefined ? null : salvageJson(salvage.report, salvage.other?.report),
    waysOut: ways,
  };
}

export function verdictParts(facts: DirectoryFacts, verdict: Verdict): VerdictParts {
  return {
    owner: describeOwner(facts, verdict),
    facts: [...logFacts(facts), snapshotsFact(facts), ...databaseFacts(facts)],
    summary: summaryLines(facts, verdict),
  };
}

/**
 * Returns the whole text for one directory.
 *
 * @param isCompared whether a summary of the directory's cluster follows, which replaces the advice
 *   on the quorum
 * @param furtherFacts lines that follow the facts about the files
 */
export function verdictText(
  facts: DirectoryFacts,
  verdict: Verdict,
  ways: readonly WayOut[],
  isCompared = false,
  furtherFacts: readonly string[] = [],
): string[] {
  const parts = verdictParts(facts, verdict);
  return [
    `${facts.directory}  ${parts.owner}`,
    "",
    ...parts.facts.map(({ name, text }) => labelledLine(name, text)),
    ...furtherFacts,
    "",
    ...parts.summary,
    ...(isCompared ? [] : quorumAdvice(facts, verdict)),
    ...waysText(ways),
  ];
}

/** Returns an indented line in which the text begins in a fixed column after the label. */
export function labelledLine(label: string, text: string): string {
  return `  ${label.padEnd(LABEL_WIDTH)}${text}`;
}

/** Returns the line on the continuous backup, if a backup is known. */
export function backupLines(backup: KnownBackup | undefined): string[] {
  if (backup === undefined) return [];
  const text = `entries up to ${backup.index} in ${backup.path}; the verdict below counts only the files`;
  return [labelledLine("backup", text)];
}

/** Returns each way out with its commands, after an empty line. */
export function waysText(ways: readonly WayOut[]): string[] {
  return ways.flatMap(({ title, loses, commands, template }) => {
    const shellLines = template ?? commands;
    return ["", stepHeading(title, loses, shellLines), ...shellLines.map((line) => `  ${line}`)];
  });
}

/**
 * Returns the IDs of the member and its cluster. If the files are from two clusters but a start
 * succeeds, these are the IDs with which the member then runs.
 */
function shownIdentity(facts: DirectoryFacts, verdict: Verdict): ReturnType<typeof identityOf> {
  if (facts.start === undefined || !isOfTwoClusters(facts, verdict)) return identityOf(facts);
  return identityOf({ ...facts, start: { ...facts.start, unrecorded: [] } });
}

function describeOwner(facts: DirectoryFacts, verdict: Verdict): string {
  const version = contentOf(facts)?.clusterVersion?.replace(/\.0$/, "");
  const versionText = version === undefined ? "" : `, version ${version}`;
  const { member, cluster } = shownIdentity(facts, verdict);
  if (member === null) return `unknown member${versionText}`;

  // The name is shown only if there are other members from which it sets this member apart.
  const name = membersOf(facts).length > 1 ? (ownerOf(facts)?.name ?? "") : "";
  const memberText = name === "" ? member : `${name} (${member})`;
  const clusterText = cluster === null ? "" : ` of cluster ${cluster}`;
  return `member ${memberText}${clusterText}${versionText}`;
}

function logFacts(facts: DirectoryFacts): FactLine[] {
  const { log } = facts;
  if (log.state === "missing") {
    return [{ name: "log", text: `missing: no segment in ${facts.layout.walDir}` }];
  }

  const { ranges } = historyOf(facts) ?? log.history;
  const lines = [{ name: "log", text: describeRanges(ranges) }];
  const damage = log.state === "damaged" ? log.damage : [];
  for (const { segment, offset, reason } of damage.slice(0, DAMAGE_SHOWN_MAX)) {
    lines.push({ name: "", text: `damaged at ${segment}, byte ${offset}: ${reason}` });
  }
  if (damage.length > DAMAGE_SHOWN_MAX) {
    lines.push({ name: "", text: `and at ${damage.length - DAMAGE_SHOWN_MAX} other places` });
  }
  return lines;
}

function describeRanges(ranges: readonly IndexRange[]): string {
  if (ranges.length === 0) return "no entries";
  const texts = ranges.map(({ low, high }) => (low === high ? String(low) : `${low} to ${high}`));
  return `entries ${texts.join(", ")}`;
}

function snapshotsFact(facts: DirectoryFacts): FactLine {
  const firstLogIndex = historyOf(facts)?.ranges[0]?.low ?? 0;
  const texts = facts.snapshots.map(({ index, state }) => {
    if (state === "usable") return String(index);
    const isOlderThanLog = state === "unrecorded" && index < firstLogIndex;
    return `${index} (${isOlderThanLog ? "older than the log" : state})`;
  });
  return { name: "snapshots", text: texts.length === 0 ? "none" : texts.join(", ") };
}

function databaseFacts(facts: DirectoryFacts): FactLine[] {
  const { db, salvage, previous } = facts;
  const details: string[] = [];
  if (salvage !== undefined) details.push(...damageLines(salvage.report));
  else if (db.state === "damaged") details.push(db.refusal.detail);

  if (previous !== undefined) {
    const { revision, facts: stored } = previous.content;
    details.push(
      `its previous transaction is whole: consistent index ${stored.consistentIndex}, revision ${revision}`,
    );
  }
  return [
    { name: "db", text: describeDatabase(facts) },
    ...details.map((text) => ({ name: "", text })),
  ];
}

function describeDatabase({ db }: DirectoryFacts): string {
  if (db.state === "locked") return "not checked: in use by a server";
  if (db.state !== "ok") return db.state;
  const { revision, facts: stored } = db.content;
  return `consistent index ${stored.consistentIndex}, revision ${revision}, ${humanBytes(db.bytes)}`;
}
