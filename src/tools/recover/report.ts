/** Describes the snapshot that `walnut recover` has written: what it was made from, and may lack. */
import { endOfLogLines } from "../../cli/print/end-of-log.ts";
import type { Recovered } from "../../recovery/replay/recover.ts";

/** @param output the path of the snapshot, as the user has typed it */
export function recoveredLines(output: string, recovered: Recovered): string[] {
  const { revision, base, keysWithoutLease, warnings = [] } = recovered;
  const lines = [
    `${output}: the database at revision ${revision}`,
    ...warnings,
    ...originLines(recovered),
  ];
  if (recovered.isBaseInDoubt === true) {
    lines.push(
      `Warning: this cluster was restored from a backup, and ${base} has none of the writes that were requested since.`,
      "If that file is from before the restore, those writes are missing: use a snapshot that was taken after the restore.",
    );
  }
  lines.push(...endOfLogLines(recovered));
  if (keysWithoutLease > 0) lines.push(describeKeysWithoutLease(keysWithoutLease));
  return lines;
}

/** Says from which database and which log entries the snapshot was made. */
function originLines({ index, term, base, logEnd }: Recovered): string[] {
  if (index === undefined) {
    return [
      `The keys are from the history in ${base}. Users, roles, alarms and leases are the newest ones in that file.`,
    ];
  }
  if (logEnd !== undefined) {
    return [
      `This is only ${base}: it ends at entry ${index}, and the log before that, at entry ${logEnd}.`,
      "If the cluster was restored from a backup after that file was saved, all writes since the restore are missing.",
    ];
  }

  // A base from etcd can lack a write without any trace of it. So only a replay of the whole log is
  // known to include all entries.
  const origin =
    base === undefined ? "Includes all log entries" : `Made from ${base} and the log entries`;
  const termText = term === undefined ? "" : ` (term ${term})`;
  return [`${origin} up to index ${index}${termText}.`];
}

function describeKeysWithoutLease(count: number): string {
  return count === 1
    ? "1 key belongs to a lease that does not exist any more: it stays until it is deleted."
    : `${count} keys belong to leases that do not exist any more: they stay until they are deleted.`;
}
