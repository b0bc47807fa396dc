/**
 * Compares the data directories of two stopped members of one cluster, for `walnut diff`.
 *
 * The `db` files of healthy members differ whenever one has applied fewer entries than the other.
 * So their contents are compared after the same log entry, as `walnut doctor` compares them.
 */
import { CodedError } from "../../../base/errors.ts";
import type { ReplayDependencies } from "../../replay/replay.ts";
import { groupByCluster, type ExaminedDirectory } from "../clusters.ts";
import { judge } from "../judge.ts";
import { readDirectory } from "../read-directory.ts";
import { agreementOf } from "./agreement.ts";
import { differencesOf } from "./digest.ts";
import { readComparison } from "./read-comparison.ts";

/** How the members `a` and `b` differ after both have applied the log up to the entry `index`. */
export interface MemberDifference {
  readonly index: number;
  /** Phrases that say what `b` has, compared with `a`. */
  readonly differences: readonly string[];
  /** The member whose content does not follow from the log, or null if that is not known. */
  readonly wrong: "a" | "b" | null;
}

export interface TwoMembersOptions {
  /** The path of a scratch file, which the caller removes. */
  readonly scratch: string;
  /** Called while each directory is read. */
  readonly onProgress: (done: number, total: number) => void;
}

/**
 * Compares the data directories at two paths. Returns undefined if their contents are equal, or if
 * they cannot be compared as members of one cluster.
 */
export async function compareTwoMembers(
  dependencies: ReplayDependencies,
  paths: readonly string[],
  { scratch, onProgress }: TwoMembersOptions,
): Promise<MemberDifference | undefined> {
  const members: ExaminedDirectory[] = [];
  for (const path of paths) {
    const member = await maybeMember(dependencies, path, onProgress);
    if (member === undefined) return undefined;
    members.push(member);
  }
  if (groupByCluster(members).length > 1) return undefined;

  const comparison = await readComparison(dependencies, members, { scratch });
  const [a, b] = members.map((each) => comparison?.digests.get(each));
  const differences = a === undefined || b === undefined ? [] : differencesOf(b, a);
  if (differences.length === 0) return undefined;

  const { index } = comparison!;
  const [correctMember] = agreementOf(comparison!).right;
  if (correctMember === undefined) return { index, differences, wrong: null };
  return { index, differences, wrong: correctMember === members[0] ? "b" : "a" };
}

/**
 * Reads a data directory. Returns undefined if its cluster has only one member, or its `db` is not
 * intact. It also returns undefined for a directory that cannot be read, such as a copy of `member`
 * under another name, because `diff` can still compare its `db`.
 */
async function maybeMember(
  dependencies: ReplayDependencies,
  path: string,
  onProgress: TwoMembersOptions["onProgress"],
): Promise<ExaminedDirectory | undefined> {
  try {
    const facts = await readDirectory(dependencies, path, {
      onProgress: (_step, done, total) => {
        if (total > 0) onProgress(done, total);
      },
    });
    const verdict = judge(facts);
    return verdict.memberCount > 1 && facts.db.state === "ok" ? { facts, verdict } : undefined;
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}
