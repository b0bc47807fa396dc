/** Guesses which flag a user has meant by an unknown flag, variable or key of a file. */
import { closestWord } from "../../../base/display/closest-word.ts";
import { parseOnOff } from "../../../base/input/typed-values.ts";
import { FLAG_NAMES, flagDescription, type FlagName } from "../flags.ts";

/**
 * Names that are not typing errors, each with the flag that does what they ask for. They are the
 * variables of Bitnami's image, and names that people guess.
 */
const FOREIGN_NAMES: readonly (readonly [RegExp, FlagName])[] = [
  [/^auto-?pilot.*pass/, "autopilot-root-password-file"],
  [/^(initial-?)?(root-?|admin-?)?(pass(word|wd)?|pwd?)(-?file)?$/, "initial-root-password-file"],
  [/^(allow-none-|enable-)?auth(entication)?(-enabled?|-file)?$/, "initial-root-password-file"],
  [/^ca-?(file|cert)$/, "trusted-ca-file"],
  [/^peer-ca-?(file|cert)$/, "peer-trusted-ca-file"],
  [/^conf(ig)?(-file)?$/, "config-file"],
  [/^(backup|snapshots-dir|disaster-recovery)$/, "backup-url"],
  [/^snapshot-history-limit$/, "backup-retention"],
  [/^cluster-domain$/, "initial-cluster"],
  [/^on-k8s$/, "autopilot"],
  [/^memory$/, "memory-limit"],
];

/**
 * Returns the flag that was probably meant, or undefined if no flag is similar.
 *
 * @param spelling the unknown name, in any letter case and with any separators, but without the
 *   prefix of a variable
 */
export function meantFlag(spelling: string): FlagName | undefined {
  const word = spelling.toLowerCase().replaceAll(/[_. ]/g, "-");
  const candidates = FLAG_NAMES.filter((name) => flagDescription(name).kind !== "ignored");

  // 1. The name may be right except for its separators and for the suffix `-file`. The suffix may
  //    be surplus because Bitnami's image reads the value of NAME from the file in NAME_FILE.
  for (const variant of [word, `${word}-file`, word.replace(/-file$/, "")]) {
    const flag = maybeFlagNamed(variant, candidates);
    if (flag !== undefined) return flag;
  }

  // 2. The name may have a typing error.
  const closestFlag = closestWord(word, candidates) as FlagName | undefined;
  if (closestFlag !== undefined) return closestFlag;

  // 3. A name of several words may be the end of exactly one of Walnut's own flags.
  const longerFlags = candidates.filter(
    (name) => name.endsWith(`-${word}`) && flagDescription(name).isOwn === true,
  );
  return longerFlags.length === 1 && word.includes("-") ? longerFlags[0] : undefined;
}

/** Returns the flag whose name differs from `word` only by dashes, or which has that foreign name. */
function maybeFlagNamed(word: string, candidates: readonly FlagName[]): FlagName | undefined {
  const letters = word.replaceAll("-", "");
  const flag = candidates.find((name) => name.replaceAll("-", "") === letters);
  return flag ?? FOREIGN_NAMES.find(([pattern]) => pattern.test(word))?.[1];
}

/**
 * Whether a setting without effect was meant to enable authentication.
 *
 * @param spelling the name of the setting, as for `meantFlag`
 */
export function asksForAuth(spelling: string, value: string): boolean {
  if (meantFlag(spelling) !== "initial-root-password-file") return false;

  // Bitnami's `ALLOW_NONE_AUTHENTICATION` asks for authentication unless it is on.
  if (/^allow/i.test(spelling)) return parseOnOff(value) !== true;
  // A switch such as `ENABLE_AUTH` asks for authentication if it is on.
  if (/^(enable.)?auth/i.test(spelling)) return parseOnOff(value) === true;
  // A password counts only if it is clearly root's. `ETCD_PASSWORD` may be meant for a client.
  return /initial|root/i.test(spelling);
}

/**
 * Returns the advice for an ignored setting that was meant to be the flag `name`.
 *
 * @param correctSetting the flag, variable or key to write instead
 */
export function adviceFor(name: FlagName, correctSetting: string): string {
  return name === "initial-root-password-file"
    ? `it does not enable authentication: write the password of root into a file, and give the file's path in ${correctSetting}`
    : `it has no effect; did you mean ${correctSetting}?`;
}
