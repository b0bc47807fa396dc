/**
 * Tells the operator of a rejected cluster why it is not backed up, and what to do. The remedy that
 * loses least comes first. The first case that applies wins:
 *
 * | case                                                              | `cause`           |
 * | ----------------------------------------------------------------- | ----------------- |
 * | A restored cluster got its answer from a member without a leader. | `left-over`       |
 * | A hand-over has named a member's ID in place of the cluster's.    | `other-owner`     |
 * | Only the cluster's addresses speak against it.                    | `other-addresses` |
 * | The cluster runs on an old disk of the backup's cluster.          | `old-disk`        |
 * | The backup has another owner.                                     | `other-owner`     |
 */
import { counted } from "../../../../base/display/counted.ts";
import { shellWord } from "../../../../base/display/shell-word.ts";
import type { OwnerReply } from "../../../service/contract.ts";
import { BackupRejection } from "../../../service/errors.ts";
import type { WriteCounts } from "../../../service/histories.ts";
import { restoreCommand } from "../../../service/restore-command.ts";
import { UNKNOWN_CLUSTER } from "../../format/records.ts";
import { urlsOf } from "./addresses.ts";
import {
  findingOf,
  isHandedToTwin,
  isRestoredFromNewest,
  positionOf,
  viewOf,
  type AttachFacts,
} from "./finding.ts";

/** What the member has learned about the backup's owner, beyond the facts. */
export interface Evidence {
  /** Who has answered the member's question in this attempt, if anybody has. */
  readonly answeredBy?: OwnerReply["answeredBy"];
  readonly counts?: WriteCounts | undefined;
}

/** Returns the error for a member that may not write the backup at `url`. */
export function explainRejection(
  url: string,
  facts: AttachFacts,
  { answeredBy, counts }: Evidence = {},
): BackupRejection {
  const { clusterId, memberIds, revision } = facts.status;
  const sentenceWith = (clause: string): string =>
    `the backup at ${url} ${clause}, so this cluster (${clusterId}) is not backed up`;
  const handOverCommand = `walnut archive hand-over ${shellWord(url)} --cluster-id ${clusterId}`;

  if (answeredBy === "member" && findingOf(facts) === "restored") {
    const finding = sentenceWith(
      "was held by a leaderless member of the former cluster when this one last asked",
    );
    return new BackupRejection(
      { cause: "left-over", finding },
      "Stop that member: the backup then goes on within a minute",
    );
  }

  const successor = facts.newest!.head?.successor;
  const isHandedToMember = successor !== undefined && memberIds?.includes(successor) === true;
  if (isHandedToMember) {
    const finding = sentenceWith(
      `was handed over to ${successor}, which is the ID of a member, and not that of its cluster`,
    );
    return new BackupRejection({ cause: "other-owner", finding }, `Run \`${handOverCommand}\``);
  }

  const isOnlyElsewhere =
    answeredBy === undefined &&
    findingOf(facts) !== "conflict" &&
    viewOf(facts).isElsewhere === true;
  if (isOnlyElsewhere) {
    const ownerUrls = urlsOf(positionOf(facts.newest!)).join(", ");
    let clause = `was written from other peer addresses (${ownerUrls})`;
    let advice =
      "If this cluster is a copy, give it a URL of its own. " +
      `If it replaces that cluster, or is that cluster at a new address, stop each clone that has its ID and this URL, and run \`${handOverCommand}\``;
    if (facts.lostAddress !== undefined) {
      clause += `: this machine lacks ${facts.lostAddress}, which the member has had before`;
      advice = `If the address is only late, the backup goes on by itself. ${advice}`;
    }
    return new BackupRejection({ cause: "other-addresses", finding: sentenceWith(clause) }, advice);
  }

  const restoreOrHandOver =
    `If it should have that backup's data, stop it, move its data directories aside, and for each member run ${restoreCommand(url)}. ` +
    `If it should keep its own data and replace that cluster, run \`${handOverCommand}\``;

  // A cluster at the same addresses that only lacks writes runs on an old disk of the backup's
  // cluster.
  const isAtSameAddresses = counts?.holder === "copied-here" || counts?.holder === "restored-here";
  const lackedWriteCount = counts?.backup ?? 0;
  const isOldDisk = isAtSameAddresses && counts.own === 0 && lackedWriteCount > 0;
  if (isOldDisk && revision !== undefined) {
    const writes = counted(lackedWriteCount, "client write");
    const finding = sentenceWith(
      `${describeOwner(facts)}. It has ${writes} that this cluster lacks (it has none of its own up to revision ${revision})`,
    );
    return new BackupRejection({ cause: "old-disk", finding, revision }, restoreOrHandOver);
  }

  return new BackupRejection(
    { cause: "other-owner", finding: sentenceWith(describeOwner(facts)) },
    `Give it a URL of its own. ${restoreOrHandOver}`,
  );
}

/** Returns a clause about the owner, which continues "the backup at URL". */
function describeOwner(facts: AttachFacts): string {
  const { status, comparison } = facts;
  const { timeline, head } = facts.newest!;
  const { record } = timeline;
  if (findingOf(facts) !== "conflict") {
    return "belongs to another cluster, which was running when this one asked";
  }

  // In these cases, the owner has another cluster ID, or its ID is unknown.
  if (head?.successor !== undefined && head.successor !== status.clusterId) {
    return `was handed over to cluster ${head.successor}`;
  }
  if (record.clusterId === UNKNOWN_CLUSTER) {
    return `has lost the record of timeline ${record.number}`;
  }
  if (record.clusterId !== status.clusterId) {
    const clause = `belongs to cluster ${record.clusterId}`;
    if (!isRestoredFromNewest(facts)) return clause;
    return `${clause}, which has written to it since this one was restored`;
  }

  // In the remaining cases, the owner is a twin: another history with this cluster's ID.
  const twin = "a cluster with the same ID and another history";
  if (isHandedToTwin(facts)) return `was handed over to ${twin}`;
  if (comparison === "disputed") {
    return `may belong to ${twin}: the log no longer reaches back far enough to tell`;
  }
  if (comparison === "behind") return `belongs to ${twin}: it has later entries than this one`;
  const mark = head?.position.mark;
  const where = mark === undefined ? "" : ` at entry ${mark.index}`;
  return `belongs to ${twin}: their logs differ${where}`;
}
