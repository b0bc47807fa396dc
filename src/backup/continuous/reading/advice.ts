/** The advice at the end of the errors of a backup's readers, which says what a person can do next. */
import { shellWord } from "../../../base/display/shell-word.ts";
import { utcText } from "../../../base/display/utc-time.ts";
import { restoreCommand } from "../../service/restore-command.ts";
import type { Position } from "../format/records.ts";

/** The advice for `BACKUP_WRONG_KEY`. */
export const KEY_ADVICE =
  "Give --backup-identity-file the file with the private key of the backup's recipient";

/**
 * Formats a time in UTC, as `--to` accepts it.
 *
 * @param at milliseconds since 1970
 */
export function timeText(at: number): string {
  return `${utcText(Math.floor(at / 1000)) ?? "9999-12-31T23:59:59"}Z`;
}

/**
 * Names the last state before some damage, and the command that restores it.
 *
 * @param isEarlier whether later snapshots were not tried, so that newer states may be intact
 */
export function newestPointAdvice(
  url: string,
  timeline: number,
  { index, at }: Pick<Position, "index" | "at">,
  isEarlier = false,
): string {
  return (
    `The newest state ${isEarlier ? "before it " : ""}that can be restored is that after entry ${index} (${timeText(at)}): ` +
    restoreCommand(url, `--timeline ${timeline} --to ${index}`)
  );
}

/** Points to `walnut archive verify`, for an error that cannot name a state to restore. */
export function verifyAdvice(url: string): string {
  return `\`walnut archive verify ${shellWord(url)}\` checks each object, and shows what can be restored`;
}
