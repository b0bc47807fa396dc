/**
 * What a verdict could not check. "Healthy" and "Nothing is lost" mean that no check has failed, and people delete their last good copy on these
 * words. So each such verdict comes with this list. Pure.
 */
import { contentOf, isOnlyVoter, type Verdict } from "./judge.js";
import type { DirectoryFacts } from "./read-directory.js";

export interface Unchecked {
  readonly check: "db" | "log-end" | "db-against-log" | "older-pages" | "revisions" | "values" | "other-members";
  /** What is unknown and why, as a clause that begins with "whether". */
  readonly text: string;
}

export function findUnchecked(facts: DirectoryFacts, verdict: Verdict): Unchecked[] {
  if (facts.db.state === "locked") return [{ check: "db", text: "whether db is intact: a server has locked it" }];
  if (facts.elsewhere !== undefined) return [];
  const found = [ofLastWrites(facts, verdict), ofPages(facts), ofGap(facts), ofValues(facts, verdict)];
  return found.filter((each) => each !== undefined);
}

/** Whether the log ends in damage that a crash can leave, and no other member has what may have been there. */
export function mayHideLoss(facts: DirectoryFacts, { memberCount }: Verdict): boolean {
  return facts.start?.log.damagedTail !== undefined && (memberCount <= 1 || isOnlyVoter(facts));
}

function ofLastWrites(facts: DirectoryFacts, verdict: Verdict): Unchecked | undefined {
  if (verdict.memberCount > 1 && !isOnlyVoter(facts))
    return { check: "other-members", text: "whether this member has all writes: only the other members show that" };
  if (facts.start === undefined || verdict.lost !== null) return undefined; // a loss says by itself what it knows of the end
  const { lastIndex, damagedTail } = facts.start.log;
  const why =
    damagedTail === undefined
      ? "a log that was zeroed from some record on, or replaced by an older copy, looks whole"
      : damagedTail.kind === "short-file"
        ? "the file ends with a record, as it does after a repair, and after it was cut off"
        : "a crash leaves such a damaged end and loses nothing, but a damaged disk leaves the same";
  return { check: "log-end", text: `whether writes after entry ${lastIndex} were acknowledged: ${why}` };
}

function ofPages(facts: DirectoryFacts): Unchecked | undefined {
  const pageSum = contentOf(facts)?.pageSum;
  if (pageSum === undefined || pageSum === "original") return undefined;
  const text =
    pageSum === "none"
      ? "whether the disk has lost a write to a page of db: etcd and earlier releases store no sum of its pages"
      : "whether the disk lost a write to a page of db before it got a sum of its pages";
  return { check: "older-pages", text };
}

function ofGap({ db }: DirectoryFacts): Unchecked | undefined {
  if (db.state !== "ok" || db.content.firstGap === undefined) return undefined;
  const why = "unless the keys came from `etcdctl migrate`, the disk has lost a write";
  return {
    check: "revisions",
    text: `whether changes are lost: db lacks revisions before ${db.content.firstGap}, and ${why}`,
  };
}

function ofValues(facts: DirectoryFacts, { recovery }: Verdict): Unchecked | undefined {
  const isRebuilt = recovery?.from === "without-db" || recovery?.from === "log";
  if (isRebuilt || facts.db.bytes === 0 || contentOf(facts)?.hasAllChecksums === true) return undefined;
  return {
    check: "values",
    text: "whether bytes of a value have changed: db may have pages from etcd, which have no checksums",
  };
}
