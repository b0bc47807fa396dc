/** Converts a command line of etcdctl to the order and the forms that the parser accepts. */
import { GROUPS, resolveCommand, resolveInGroup } from "./command-names.js";
import { SWITCH_FLAGS, VALUE_FLAGS } from "./global-flag-table.js";

/** Whether a command line runs a client command: after any global flags there is the name of one. */
export function isClientCommand(args: readonly string[]): boolean {
  const word = args[commandPosition(args, 0)];
  return word !== undefined && resolveCommand(word) !== undefined;
}

/** The first word after any global flags, where a command is expected; undefined for the command line of a server. */
export function unknownCommand(args: readonly string[]): string | undefined {
  const word = args[commandPosition(args, 0)];
  return word === undefined || word === "" || word.startsWith("-") ? undefined : word;
}

/** The position of the first word from `start` on that is neither a global flag nor the value of one. */
function commandPosition(args: readonly string[], start: number): number {
  let at = start;
  while (at < args.length) {
    const word = args[at]!;
    const name = word.split("=", 1)[0]!;
    if (takesValue(word)) at += 2;
    else if (takesValue(name) || SWITCH_FLAGS.has(name) || /^-[wd]./.test(word)) at++;
    else break;
  }
  return at;
}

/** `--timeout` is a global flag of etcdutl, so it may precede the command, although only the commands for files have it. */
function takesValue(flag: string): boolean {
  return VALUE_FLAGS.has(flag) || flag === "--timeout";
}

/**
 * Moves the command's words to the front, before its flags. The parser knows no switches with a value: `--prefix=true` becomes `--prefix`, and
 * `--prefix=false` is removed.
 */
export function arrangeArguments(args: readonly string[]): string[] {
  const first = commandPosition(args, 0);
  const path = args.slice(first, first + 1).map((word) => resolveCommand(word) ?? word);
  const flags = args.slice(0, first);
  let rest = args.slice(first + 1);
  if (path[0] !== undefined && path[0] in GROUPS) {
    // --cluster is a flag of the group `endpoint`, and may directly follow it.
    let second = 0;
    for (;;) {
      const next = commandPosition(rest, second);
      if (next === second && !/^--cluster(=|$)/.test(rest[next] ?? "")) break;
      second = next === second ? next + 1 : next;
    }
    const [word] = rest.slice(second);
    if (word !== undefined) path.push(resolveInGroup(path[0], word) ?? word);
    flags.push(...rest.slice(0, second));
    rest = rest.slice(second + 1);
  }
  return [...path, ...plainSwitches([...flags, ...rest], path[0])];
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
      "mark-compacted",
      "progress-notify",
    ])
    .concat(["no-password", "detail", "keys", "once", "listen", "auto-compact", "auto-defrag", "no-descriptions"])
    .concat(["no-dest-prefix", "dest-insecure-transport", "stream", "force"])
    .map((name) => `--${name}`),
);

/** Commands whose `--prefix` takes a value. */
const WITH_PREFIX_TEXT = ["check", "make-mirror"];

/** Whether a flag is a switch of any command, so that its value must be true or false. */
export function isKnownSwitch(flag: string): boolean {
  return LOCAL_SWITCHES.has(flag);
}

function isSwitch(flag: string, command: string | undefined): boolean {
  return LOCAL_SWITCHES.has(flag) && !(flag === "--prefix" && WITH_PREFIX_TEXT.includes(command!));
}

function isOnByDefault(flag: string, command: string | undefined): boolean {
  return flag === "--dest-insecure-transport" || (flag === "--interactive" && command === "user");
}

function plainSwitches(args: readonly string[], command: string | undefined): string[] {
  const plain: string[] = [];
  let afterFlags = false;
  for (const word of args) {
    afterFlags ||= word === "--";
    const [name, value] = word.split("=", 2) as [string, string | undefined];
    // The parser would read the word after a switch with an optional value as that value.
    if (!afterFlags && /^-[a-z]=/.test(word)) plain.push(word.slice(0, 2), word.slice(3));
    else if (!afterFlags && SWITCH_FLAGS.has(word)) plain.push(`${word}=true`);
    else if (afterFlags || value === undefined || !isSwitch(name, command)) plain.push(word);
    else if (["1", "t", "T", "true", "TRUE", "True"].includes(value)) plain.push(name);
    else if (!["0", "f", "F", "false", "FALSE", "False"].includes(value)) plain.push(word);
    // A switch that is on by default has an opposite.
    else if (isOnByDefault(name, command)) plain.push(name.replace("--", "--not-"));
  }
  return plain;
}
