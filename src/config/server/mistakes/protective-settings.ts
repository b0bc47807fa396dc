/**
 * Stops a start if a setting that protects data is misspelt, or written where it has no effect.
 *
 * etcd ignores an unknown variable or key. For most settings, a warning is enough. But without a
 * protective setting, the member would serve everybody, serve an empty cluster, or have no backup.
 *
 * So the code that warns of an ignored setting asks this file which protection the setting was
 * meant to give, and attaches the result to its warning. When all sources have been read,
 * `rejectIgnoredProtections` stops the start, unless that protection is set in another way.
 *
 * A false alarm keeps a member down, and scripts and images define many variables that begin with
 * `ETCD_` for their own use. So a name must be closer to a flag here than for a mere suggestion
 * (`meant-flag.ts`).
 */
import leven from "leven";
import { isOnNetwork } from "../../../base/addresses/addresses.ts";
import { isObject } from "../../../base/input/json.ts";
import { parseOnOff } from "../../../base/input/typed-values.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { keyOfFlag, withoutKeyPrefix } from "../file/config-keys.ts";
import { flagDescription, type FlagName, isDefault, isFlagName, variableOf } from "../flags.ts";
import {
  type GivenFlags,
  type IgnoredProtection,
  type SettingsOrigin,
  valuesOf,
  type Warning,
} from "../given-flags.ts";

/** The protective flags, each with other names that people write for it, without separators. */
const ALIASES: Partial<Record<FlagName, readonly string[]>> = {
  "data-dir": ["data", "datadirectory", "datapath"],
  "wal-dir": ["waldirectory", "walpath"],
  "config-file": [],
  "cluster-dir": [],
  "initial-cluster": [],
  "backup-url": [],
  "client-cert-auth": ["clientauth", "certauth"],
  "trusted-ca-file": ["cafile", "clientcafile", "trustedca", "clienttrustedcafile"],
  "client-crl-file": ["crlfile"],
  "client-cert-allowed-cn": ["allowedcn"],
  "client-cert-allowed-hostname": ["allowedhostname"],
  "peer-client-cert-auth": ["peerclientauth", "peercertauth"],
  "peer-trusted-ca-file": ["peercafile", "peertrustedca"],
  "peer-crl-file": [],
  "peer-cert-allowed-cn": ["peerallowedcn"],
  "peer-cert-allowed-hostname": ["peerallowedhostname"],
  "tls-min-version": [],
  "cipher-suites": [],
  "host-whitelist": [],
};
const PROTECTIVE_FLAGS = Object.keys(ALIASES) as FlagName[];

/**
 * The flags for which no typing error is assumed. Each differs by one letter from a usual name for
 * a certificate, such as `PEER_CRT_FILE`.
 */
const FLAGS_WITHOUT_TYPOS: readonly FlagName[] = ["client-crl-file", "peer-crl-file"];

/**
 * The flags that decide where the data is. A member that has run without such a flag has its data
 * elsewhere, and merely correcting the setting would hide that data.
 */
const LOCATING_FLAGS: readonly FlagName[] = ["data-dir", "wal-dir", "config-file"];

/**
 * Returns the protection that an ignored setting asks for. The list is empty if it asks for none.
 *
 * @param setting names the setting in an error
 * @param spelling its name without a prefix, in any letter case and with any separators
 */
export function protectionsOfSetting(
  setting: string,
  spelling: string,
  value: string,
): IgnoredProtection[] {
  const flag = maybeProtectiveFlag(spelling);
  if (flag === undefined) return [];

  const asksForNothing = value === "" || parseOnOff(value) === false || isDefault(flag, value);
  return asksForNothing ? [] : [{ setting, flag }];
}

/**
 * Returns the protections that an ignored key of a configuration file asks for, including those of
 * the keys below it.
 *
 * @param key the key, preceded by the keys of its mappings and separated by dots
 * @param path names the file in an error
 */
export function protectionsOfKey(key: string, value: unknown, path: string): IgnoredProtection[] {
  if (isObject(value)) {
    return Object.entries(value).flatMap(([innerKey, innerValue]) =>
      protectionsOfKey(`${key}.${innerKey}`, innerValue, path),
    );
  }

  // In a mapping such as `peer-transport-security`, a key stands for the flag of the peer port.
  const word = withoutKeyPrefix(key.slice(key.lastIndexOf(".") + 1));
  const isPeerSetting = /^peer.*\./i.test(key) && maybeProtectiveFlag(`peer-${word}`) !== undefined;
  const spelling = isPeerSetting ? `peer-${word}` : word;
  return protectionsOfSetting(`${key} in ${path}`, spelling, roughTextOf(value));
}

/**
 * Checks that each protection which an ignored setting asked for is set in another way.
 *
 * @param origin decides whether the error suggests a key of the file, or a variable and a flag
 * @throws ArgumentError for the first protection that is missing
 */
export function rejectIgnoredProtections(
  warnings: readonly Warning[],
  given: GivenFlags,
  origin: SettingsOrigin,
): void {
  const missingProtection = warnings
    .flatMap(({ protections = [] }) => protections)
    .find(({ flag }) => !isProtected(flag, given));
  if (missingProtection === undefined) return;

  const { setting, flag } = missingProtection;
  const caution = LOCATING_FLAGS.includes(flag)
    ? ". If this member has run with it before, first check which directory has its data"
    : "";
  rejectFlag(
    `${setting} has no effect: replace it with ${correctSettingOf(flag, origin)}, or remove it${caution}`,
  );
}

/**
 * Describes how to set a flag so that it applies. Beside a configuration file, etcd's flags apply
 * only as keys of that file.
 */
export function correctSettingOf(name: FlagName, origin: SettingsOrigin): string {
  const needsKey =
    origin === "file" && flagDescription(name).isOwn !== true && name !== "config-file";
  return needsKey
    ? `${keyOfFlag(name)} in the configuration file`
    : `${variableOf(name)} or --${name}`;
}

/** Whether the member has the protection of a flag, through that flag or through another. */
function isProtected(flag: FlagName, given: GivenFlags): boolean {
  if (isInEffect(flag, given)) return true;

  // A trusted CA makes a port with TLS ask for a certificate by itself.
  if (flag === "peer-client-cert-auth") {
    return isInEffect("peer-trusted-ca-file", given) && usesTls(given, ["listen-peer-urls"]);
  }
  if (flag === "client-cert-auth") {
    const urlFlags = ["listen-client-urls", "listen-client-http-urls"] as const;
    return isInEffect("trusted-ca-file", given) && usesTls(given, urlFlags);
  }
  return false;
}

/** Whether these flags list a URL with TLS, and none without it that other machines can reach. */
function usesTls(given: GivenFlags, urlFlags: readonly FlagName[]): boolean {
  const { text } = valuesOf(given);
  const urls = urlFlags.flatMap((flag) => text(flag).toLowerCase().split(","));
  const hasTls = (url: string): boolean => /^\s*(https|unixs):/.test(url);
  return urls.some(hasTls) && urls.every((url) => hasTls(url) || !isOnNetwork(url.trim()));
}

function isInEffect(flag: FlagName, given: GivenFlags): boolean {
  const value = given.get(flag) ?? "";
  return value !== "" && value !== "false";
}

/** Returns the protective flag that a name stands for: exactly, as an alias, or with a typo. */
function maybeProtectiveFlag(spelling: string): FlagName | undefined {
  const word = spelling.toLowerCase().replaceAll("_", "-");
  // The exact name of another flag is no typing error.
  if (isFlagName(word)) return PROTECTIVE_FLAGS.includes(word) ? word : undefined;

  const letters = lettersOf(word);
  const aliasedFlag = PROTECTIVE_FLAGS.find((flag) => ALIASES[flag]!.includes(letters));
  return aliasedFlag ?? PROTECTIVE_FLAGS.find((flag) => isSpellingOf(flag, letters));
}

/**
 * Whether the letters spell a flag. One letter may be wrong, missing or surplus, or two letters may
 * be swapped.
 */
function isSpellingOf(flag: FlagName, letters: string): boolean {
  const flagLetters = lettersOf(flag);
  if (FLAGS_WITHOUT_TYPOS.includes(flag)) return letters === flagLetters;

  // A swap counts as two edits, but keeps the same letters.
  const editsMax = sortLetters(letters) === sortLetters(flagLetters) ? 2 : 1;
  return leven(letters, flagLetters) <= editsMax;
}

function lettersOf(word: string): string {
  return word.replaceAll(/[^a-z]/g, "");
}

function sortLetters(letters: string): string {
  return letters.split("").sort().join("");
}

/**
 * Converts a value of a configuration file to text. The text only has to show whether the value is
 * empty, off or the default.
 */
function roughTextOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(roughTextOf).join(",");
  return ["string", "boolean", "number", "bigint"].includes(typeof value) ? String(value) : "";
}
