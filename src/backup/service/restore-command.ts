/** Describes the command that restores a backup, for the advice in errors and reports. */
import { shellWord } from "../../base/display/shell-word.ts";

/**
 * Returns the command, and a list of the flags that the reader must add to it.
 *
 * @param pointFlags flags that choose an earlier state, such as `--to 42`
 * @param cluster `all` if every member is restored, and `alone` if one member is restored and the
 *   other members then join it
 */
export function restoreCommand(
  url: string,
  pointFlags = "",
  cluster: "all" | "alone" = "all",
): string {
  const flags = pointFlags === "" ? "" : ` ${pointFlags}`;
  const memberList = cluster === "all" ? "--initial-cluster" : "only itself in --initial-cluster";
  return (
    `\`walnut snapshot restore ${shellWord(url)}${flags}\`, with the member's --name, --data-dir, ` +
    `--initial-advertise-peer-urls, any --cluster-dir, --backup-identity-file or --wal-dir, and ${memberList}`
  );
}
