/**
 * Converts the flags that begin with `--backup-` to the options of the continuous backup. The URL,
 * the keys and the scratch directory are not checked here, because the backup checks them itself.
 */
import type { BackupOptions } from "../../../backup/service/contract.ts";
import { parseInterval } from "../../../base/input/typed-values.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";

/**
 * Returns the options of the backup, or undefined without `--backup-url`.
 *
 * @throws ArgumentError
 */
export function backupOf(given: GivenFlags): BackupOptions | undefined {
  const { text, isSet, path } = valuesOf(given);
  if (!isSet("backup-url")) {
    const unusedFlag = [...given.keys()].find((name) => name.startsWith("backup-") && isSet(name));
    if (unusedFlag !== undefined) {
      rejectFlag(`--${unusedFlag} needs --backup-url: add it, or remove this flag`);
    }
    return undefined;
  }

  const recipients = given
    .get("backup-recipient")
    ?.split(",")
    .map((recipient) => recipient.trim());
  // An empty value may come from a shell variable that is not set. That must not disable the
  // encryption.
  if (recipients?.includes("") === true) {
    rejectFlag("--backup-recipient is empty: give a public key, age1…, or remove the flag");
  }

  return {
    url: text("backup-url"),
    recipients,
    identityFile: path("backup-identity-file"),
    retentionMs: intervalMsOf(given, "backup-retention", "forever"),
    rehearsalIntervalMs: intervalMsOf(given, "backup-rehearsal-interval", "0"),
    scratchDir: path("backup-scratch-dir"),
  };
}

/**
 * Returns the interval of a flag in milliseconds.
 *
 * @param allowedExtreme which of the two extreme intervals this flag accepts
 */
function intervalMsOf(given: GivenFlags, name: FlagName, allowedExtreme: "forever" | "0"): number {
  const text = given.get(name) || flagDescription(name).default;
  const intervalMs = parseInterval(text);
  const forbiddenMs = allowedExtreme === "forever" ? 0 : Infinity;
  if (intervalMs === undefined || intervalMs === forbiddenMs) {
    rejectFlag(`--${name}: "${text}" is neither a time such as 12h or 7d, nor ${allowedExtreme}`);
  }
  return intervalMs;
}
