/** Interprets the flags of the backup. Its own code checks the URL, the keys and the folder. */
import { resolve } from "node:path";
import { parseInterval } from "../../base/typed-values.js";
import type { BackupOptions } from "../../backup/service/index.js";
import { ArgumentError, type GivenFlags } from "./arguments.js";
import { flagDescription, type FlagName } from "./flags.js";

/** Undefined without a URL. @throws ArgumentError */
export function backupOf(given: GivenFlags): BackupOptions | undefined {
  const isSet = (name: FlagName): boolean => (given.get(name) ?? "") !== "";
  if (!isSet("backup-url")) {
    const needless = [...given.keys()].find((name) => name.startsWith("backup-") && isSet(name));
    return needless && reject(`--${needless} needs --backup-url: add it, or remove this flag`);
  }
  const path = (name: FlagName): string | undefined => (isSet(name) ? resolve(given.get(name)!) : undefined);
  const time = (name: FlagName, special: string, valueOfSpecial: number): number => {
    const text = given.get(name) || flagDescription(name).default;
    const ms = parseInterval(text);
    if (ms === undefined || ((ms === 0 || ms === Infinity) && ms !== valueOfSpecial))
      reject(`--${name}: "${text}" is neither a time such as 12h or 7d, nor ${special}`);
    return ms;
  };
  const recipients = given
    .get("backup-recipient")
    ?.split(",")
    .map((text) => text.trim());
  // A variable of the shell that is not set must not turn encryption off.
  if (recipients?.includes("") === true)
    reject("--backup-recipient is empty: give a public key, age1…, or remove the flag");
  return {
    url: given.get("backup-url")!,
    recipients,
    identityFile: path("backup-identity-file"),
    retentionMs: time("backup-retention", "forever", Infinity),
    rehearsalIntervalMs: time("backup-rehearsal-interval", "0", 0),
    scratchDir: path("backup-scratch-dir"),
  };
}

function reject(detail: string): never {
  throw new ArgumentError("FLAG_INVALID", detail);
}
