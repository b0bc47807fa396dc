/**
 * Finds the command in a command line, and converts the line to the order and the forms that the parser accepts. As in etcdctl and etcdutl, the flags
 * of a command may stand before its words and between them.
 */
import { parseGoBoolean } from "../../base/go-values.js";
import { parseOnOff } from "../../base/typed-values.js";
import { isOfflineCommand } from "./is-offline-command.js";
import { mayStandAlone } from "../server/flag-description.js";
import { flagDescription, isFlagName } from "../server/flags.js";
import { GROUPS, OFFLINE_GROUPS, OFFLINE_SINGLE, resolveCommand, resolveInGroup } from "./command-names.js";
import { SWITCH_FLAGS, VALUE_FLAGS } from "../connection/global-flag-table.js";

/** The words from the first one on that is neither a flag nor the value of one; none for the command line of a server. */
export function commandWords(args: readonly string[]): readonly string[] {
  const words = args.slice(commandPosition(args));
  return words[0]?.startsWith("-") === true ? [] : words;
}

/** Whether a command line runs a client command. */
export function isClientCommand(args: readonly string[]): boolean {
  return resolveCommand(commandWords(args)[0] ?? "") !== undefined;
}

/** The first word after any global flags, where a command is expected; undefined for the command line of a server. */
export function unknownCommand(args: readonly string[]): string | undefined {
  const [word = ""] = commandWords(args);
  return word === "" || firstLocalFlag(args) !== undefined ? undefined : word;
}

/** The name of the first flag before the command that is not a global one, with its dashes. */
export function firstLocalFlag(args: readonly string[]): string | undefined {
  for (let at = 0; args[at]?.startsWith("-") === true; at += lengthOfFlag(args[at]!, false) || 1) {
    const name = nameOf(args[at]!);
    const isShort = /^-[wd]/.test(name) && !isOfServerOnly(name);
    // `--timeout` is a global flag of etcdutl, although only the commands for files have it.
    if (!isShort && !VALUE_FLAGS.has(name) && !SWITCH_FLAGS.has(name) && name !== "--timeout") return name;
  }
  return undefined;
}

function commandPosition(args: readonly string[]): number {
  const at = wordPosition(args, true);
  const word = args[at] ?? "";
  return WITH_PREFIX_TEXT.includes(resolveCommand(word) ?? word) ? at : wordPosition(args, false);
}

/** The position of the first word that is neither a command's flag nor the value of one. */
function wordPosition(args: readonly string[], prefixTakesValue: boolean): number {
  let at = 0;
  while (at < args.length) {
    const length = lengthOfFlag(args[at]!, prefixTakesValue);
    if (length === 0) break;
    at += length;
  }
  return at;
}

/** The number of words of a flag with its value; 0 for a word that cannot be the flag of a command. */
function lengthOfFlag(word: string, prefixTakesValue: boolean): 0 | 1 | 2 {
  if (!/^--?[^-]/.test(word) || isOfServerOnly(nameOf(word))) return 0;
  if (word.includes("=") || /^-[^-]./.test(word)) return 1;
  if (word === "--prefix") return prefixTakesValue ? 2 : 1;
  return SWITCH_FLAGS.has(word) || LOCAL_SWITCHES.has(word) || OTHER_SWITCHES.has(word) ? 1 : 2;
}

/** A server's switch, or a flag in Go's form with one dash. The word after it must not be taken for a command. */
function isOfServerOnly(flag: string): boolean {
  const name = flag.replace(/^--?/, "");
  if (name === "version") return true;
  if (LOCAL_SWITCHES.has(flag)) return false;
  return isFlagName(name) && (!flag.startsWith("--") || mayStandAlone(flagDescription(name)));
}

function nameOf(flag: string): string {
  return flag.split("=", 1)[0]!;
}

/**
 * Moves the command's words to the front, before its flags. The parser knows no switches with a value: `--prefix=true` becomes `--prefix`, and
 * `--prefix=false` is removed.
 */
export function arrangeArguments(args: readonly string[]): string[] {
  const first = commandPosition(args);
  const path = args.slice(first, first + 1).map((word) => resolveCommand(word) ?? word);
  const others = args.toSpliced(first, 1);
  const [command = ""] = path;
  if (Object.hasOwn(GROUPS, command) || Object.hasOwn(OFFLINE_GROUPS, command)) {
    const second = first + wordPosition(others.slice(first), WITH_PREFIX_TEXT.includes(command));
    const word = others[second];
    // `archive` has a default command, so its second word may be an argument.
    if (word !== undefined && (OFFLINE_GROUPS[command]?.includes(word) ?? true)) {
      path.push(resolveInGroup(command, word) ?? word);
      others.splice(second, 1);
    }
  }
  return [...path, ...plainSwitches(others, command)];
}

const LOCAL_SWITCHES = new Set(
  ["prefix", "from-key", "keys-only", "count-only", "print-value-only", "prev-kv", "ignore-value", "ignore-lease"]
    .concat([
      "range",
      "interactive",
      "physical",
      "cluster",
      "learner",
      "skip-hash-check",
      "copy",
      "mark-compacted",
      "progress-notify",
    ])
    .concat(["no-password", "detail", "keys", "once", "listen", "auto-compact", "auto-defrag", "no-descriptions"])
    .concat(["no-dest-prefix", "dest-insecure-transport", "stream", "force"])
    .map((name) => `--${name}`),
);

/** The short switches, which take no value, and those of Walnut's own commands. */
const OTHER_SWITCHES = new Set(
  ["accept-loss", "all", "browser", "fix", "follow", "help", "json", "revisions", "show-secrets", "show-values"]
    .map((name) => `--${name}`)
    .concat(["--etcd-member", "--gateway", "--no-search", "--skip-expired", "--yes", "-h", "-i", "-l", "-y"]),
);

/** Commands whose `--prefix` takes a value. */
const WITH_PREFIX_TEXT = ["check", "make-mirror", ...OFFLINE_SINGLE];

/** Whether a flag is a switch of any command, so that its value must be true or false. */
export function isKnownSwitch(flag: string): boolean {
  return LOCAL_SWITCHES.has(flag);
}

function isSwitch(flag: string, command: string): boolean {
  return LOCAL_SWITCHES.has(flag) && !(flag === "--prefix" && WITH_PREFIX_TEXT.includes(command));
}

function isOwnSwitch(flag: string, command: string): boolean {
  return isOfflineCommand(command) && (OTHER_SWITCHES.has(flag) || isSwitch(flag, command));
}

function isOnByDefault(flag: string, command: string): boolean {
  return flag === "--dest-insecure-transport" || (flag === "--interactive" && command === "user");
}

function plainSwitches(args: readonly string[], command: string): string[] {
  const plain: string[] = [];
  let afterFlags = false;
  let isValue = false;
  for (const word of args) {
    const followsFlag: boolean = isValue;
    isValue = !followsFlag && lengthOfFlag(word, WITH_PREFIX_TEXT.includes(command)) === 2;
    if (followsFlag) {
      plain.push(word);
      continue;
    }
    afterFlags ||= word === "--";
    const [name, value] = word.split("=", 2) as [string, string | undefined];
    const isOn = parseOnOff(value ?? "");
    // The parser would read the word after a switch with an optional value as that value.
    if (!afterFlags && /^-[a-z]=/.test(word)) plain.push(word.slice(0, 2), word.slice(3));
    else if (!afterFlags && SWITCH_FLAGS.has(word)) plain.push(`${word}=true`);
    else if (!afterFlags && isOwnSwitch(name, command) && isOn !== undefined) plain.push(...(isOn ? [name] : []));
    else if (afterFlags || value === undefined || !isSwitch(name, command)) plain.push(word);
    else if (parseGoBoolean(value) === true) plain.push(name);
    else if (parseGoBoolean(value) === undefined) plain.push(word);
    // A switch that is on by default has an opposite.
    else if (isOnByDefault(name, command)) plain.push(name.replace("--", "--not-"));
  }
  return plain;
}
