/**
 * Lists what `walnut doctor` could not check when it judged a data directory.
 *
 * "Healthy" and "Nothing is lost" only mean that no check has failed, and some damage leaves no
 * trace in the files. But people delete their last good copy on these words. So each such verdict
 * comes with this list. `docs/reference/recovery.md#walnut-doctor-dir` has the table of all
 * checks.
 */
import type { DirectoryFacts } from "./read-directory.ts";
import { hasOtherVoters } from "./rules/membership.ts";
import { contentOf } from "./rules/own-files.ts";
import type { Verdict } from "./verdict.ts";

/** One thing that the files cannot show, as `doctor --json` prints it. */
export interface Unchecked {
  readonly check: "db" | "log-end" | "older-pages" | "revisions" | "values" | "other-members";
  /** What is unknown and why, as a clause that begins with "whether". */
  readonly text: string;
}

/** The same, with the two parts of the text kept apart. */
interface OpenQuestion extends Pick<Unchecked, "check"> {
  /** What is unknown, as a clause that follows "whether". */
  readonly whether: string;
  readonly why: string;
}

export function findUnchecked(facts: DirectoryFacts, verdict: Verdict): Unchecked[] {
  return findQuestions(facts, verdict).map(({ check, whether, why }) => ({
    check,
    text: `whether ${whether}: ${why}`,
  }));
}

/**
 * Returns the list as a single line, or no line if the list is empty. People stop reading a long
 * list that every intact directory prints. So a reason is given only for a single question, and for
 * a damaged end of the log that may hide a loss.
 */
export function uncheckedLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  const questions = findQuestions(facts, verdict);
  if (questions.length === 0) return [];

  const clauses = questions.map(({ check, whether, why }) => {
    const needsReason =
      questions.length === 1 || (check === "log-end" && mayHideLoss(facts, verdict));
    return needsReason ? `whether ${whether}: ${why}` : `whether ${whether}`;
  });
  return [`Not checked: ${clauses.join("; ")}.`];
}

/**
 * Whether the log ends in damage that a crash can leave, and no other voter has the entries that
 * may have been there.
 */
export function mayHideLoss(facts: DirectoryFacts, { memberCount }: Verdict): boolean {
  return facts.start?.log.damagedTail !== undefined && !hasOtherVoters(facts, memberCount);
}

function findQuestions(facts: DirectoryFacts, verdict: Verdict): OpenQuestion[] {
  if (facts.db.state === "locked") {
    return [{ check: "db", whether: "db is intact", why: "a server has locked it" }];
  }
  if (facts.elsewhere !== undefined) return [];

  const questions = [
    questionOnLastWrites(facts, verdict),
    questionOnLostPageWrites(facts),
    questionOnRevisionGaps(facts),
    questionOnValues(facts, verdict),
  ];
  return questions.filter((question) => question !== undefined);
}

/** No file proves that the last entry of the log is the last entry that was acknowledged. */
function questionOnLastWrites(facts: DirectoryFacts, verdict: Verdict): OpenQuestion | undefined {
  if (hasOtherVoters(facts, verdict.memberCount)) {
    return {
      check: "other-members",
      whether: "this member has all writes",
      why: "only the other members show that",
    };
  }

  // The text of a loss already says what is known about the end of the log.
  if (facts.start === undefined || verdict.lost !== null) return undefined;

  const { lastIndex, damagedTail } = facts.start.log;
  let why: string;
  if (damagedTail === undefined) {
    why = "a log that was zeroed from some record on, or replaced by an older copy, looks whole";
  } else if (damagedTail.kind === "short-file") {
    why = "the file ends with a record, as it does after a repair, and after it was cut off";
  } else {
    why = "a crash leaves such a damaged end and loses nothing, but a damaged disk leaves the same";
  }
  return { check: "log-end", whether: `writes after entry ${lastIndex} were acknowledged`, why };
}

/** A lost write is ruled out only if `db` has had a page checksum from the start. */
function questionOnLostPageWrites(facts: DirectoryFacts): OpenQuestion | undefined {
  switch (contentOf(facts)?.pageSum) {
    case "none":
      return {
        check: "older-pages",
        whether: "the disk has lost a write to db",
        why: "etcd and earlier releases store no page checksum",
      };
    case "adopted":
      return {
        check: "older-pages",
        whether: "the disk lost a write to db before db got a page checksum",
        why: "a page checksum that was added later proves nothing about earlier losses",
      };
    case "original":
    case undefined:
      return undefined;
  }
}

/** A gap that `etcdctl migrate` can explain is not reported as corruption, but may still be one. */
function questionOnRevisionGaps(facts: DirectoryFacts): OpenQuestion | undefined {
  const content = contentOf(facts);
  if (content?.firstGap === undefined) return undefined;

  const isProvenHarmless = content.pageSum === "original";
  const isReportedAlready = facts.signs.length > 0;
  if (isProvenHarmless || isReportedAlready) return undefined;
  return {
    check: "revisions",
    whether: "the gaps in the revisions are from `etcdctl migrate`",
    why: `db lacks revisions before ${content.firstGap}, as it does after that command`,
  };
}

/** A changed byte inside a value goes unnoticed on a page without a checksum. */
function questionOnValues(facts: DirectoryFacts, { recovery }: Verdict): OpenQuestion | undefined {
  const isRebuiltFromLog = recovery?.from === "without-db" || recovery?.from === "log";
  const keepsNoPages = isRebuiltFromLog || facts.db.bytes === 0;
  if (keepsNoPages || contentOf(facts)?.hasAllChecksums === true) return undefined;
  return {
    check: "values",
    whether: "bytes of a value have changed",
    why: "db may have pages from etcd, which have no checksums",
  };
}
