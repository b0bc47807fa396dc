/**
 * Parses the texts and properties of a systemd unit, as far as is needed to predict its next start.
 * Nothing here does I/O.
 */

type Variables = Readonly<Record<string, string>>;

/**
 * Matches the words of an `ExecStart` that may name a program. That is an absolute path at the
 * start, after white space, or at the start of a shell's quoted command. It is also a bare name at
 * the start. systemd's prefixes, such as `-`, are not part of the match.
 */
const PROGRAM_WORD = /(?<=^[-+!@]*|\s|-c ["'])\/[^\s"']+|(?<=^[-+!]*)\w\S*/g;

/** Matches `$$`, `${NAME}`, and `$NAME` as a word of its own, which systemd replaces in a command. */
const VARIABLE_REFERENCE = /\$\$|\$\{(\w+)}|(?<= )\$(\w+)(?!\S)/g;

/** The system calls that Node makes and etcd does not. Node continues if they only fail. */
const NODE_SYSTEM_CALLS = [
  "capget",
  "io_uring_enter",
  "io_uring_setup",
  "sched_getparam",
  "sched_getscheduler",
  "statx",
  "sysinfo",
];

/**
 * Linux's highest error number. If a filter kills the process instead of failing the call, systemd
 * shows 0 or a higher number.
 */
const ERROR_NUMBER_MAX = 4095;

/**
 * Splits the `ExecStart` that is in effect into the parts before and after the path of etcd.
 * Variables and specifiers stay as they are written. Returns undefined if it does not name etcd.
 *
 * @param text the unit, followed by its drop-ins
 */
export function splitStartLine(
  text: string,
  isEtcd: (path: string) => boolean,
): [string, string] | undefined {
  const withoutComments = text.replaceAll(/^\s*[#;].*\n/gm, "");
  const withJoinedLines = withoutComments.replaceAll(/[ \t]*\\\r?\n[ \t]*/g, " ");
  const startLines = [...withJoinedLines.matchAll(/^\s*ExecStart *= *(.*)/gm)];
  const line = startLines.at(-1)?.[1]?.trim() ?? "";

  const match = line.matchAll(PROGRAM_WORD).find(([path]) => isEtcd(path));
  if (match === undefined) return undefined;
  return [line.slice(0, match.index), line.slice(match.index + match[0].length)];
}

/**
 * Returns the variables that a restart would give to a process. They may differ from its current
 * variables, since the unit's files may have been edited while it ran.
 *
 * @param unitVariables the assignments of systemd and the unit, in the form of the property
 *   `Environment`
 * @param fileTexts the texts of all `EnvironmentFile`s, joined by newlines
 * @param command the unit's command. The variables that it uses as words are assumed to come only
 *   from the unit and its files, as are all `ETCD_` variables.
 */
export function nextEnvironment(
  current: Variables,
  unitVariables: string,
  fileTexts: string,
  command = "",
): Variables {
  const comesFromUnit = (name: string): boolean =>
    name.startsWith("ETCD_") || command.split(" ").includes(`$${name}`);
  const next = Object.fromEntries(Object.entries(current).filter(([name]) => !comesFromUnit(name)));

  // The files come last, because their values override those of the unit.
  const unitAssignments = (unitVariables.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? []).map(unquoted);
  const assignments = [...unitAssignments, fileTexts].join("\n").matchAll(/^[ \t]*(\w+) *=(.*)/gm);
  for (const [, name = "", written = ""] of assignments) {
    // Escapes and values of several lines are not parsed here. Such a variable keeps the value that
    // systemd has read for the running process.
    const value = unquoted(written.trim());
    const needsParsing = /["'\\]/.test(value);
    next[name] = needsParsing ? (current[name] ?? value) : value;
  }
  return next;
}

/**
 * Whether the command of a unit has these arguments once its variables are replaced. Quotes,
 * backslashes and the kind of white space are ignored.
 */
export function givesArguments(
  command: string,
  variables: Variables,
  args: readonly string[],
): boolean {
  const expanded = command.replaceAll(
    VARIABLE_REFERENCE,
    (reference, bracedName?: string, plainName?: string) => {
      if (reference === "$$") return "$";
      return variables[bracedName ?? plainName!] ?? "";
    },
  );
  const [, ...commandArguments] = bareWords(expanded);
  return commandArguments.join(" ") === bareWords(args.join(" ")).join(" ");
}

/**
 * Returns the system calls of Node for which a unit kills the process.
 *
 * @param filter the property `SystemCallFilter`. It lists the allowed calls, or after a `~` the
 *   denied calls, each of which may have an action of its own.
 * @param errorNumber the property `SystemCallErrorNumber`
 */
export function fatalCalls(filter: string, errorNumber: string): string[] {
  const listedCalls: readonly string[] = filter.replace(/^~/, "").match(/\S+/g) ?? [];
  if (listedCalls.length === 0) return [];

  const onlyFails = Number(errorNumber) > 0 && Number(errorNumber) <= ERROR_NUMBER_MAX;
  const isDenyList = filter.startsWith("~");
  return NODE_SYSTEM_CALLS.filter((call) => {
    if (isDenyList && listedCalls.includes(`${call}:kill`)) return true;
    const isDenied = isDenyList ? listedCalls.includes(call) : !listedCalls.includes(call);
    return isDenied && !onlyFails;
  });
}

/**
 * Returns a file name for Walnut's drop-in that sorts after the drop-ins at these paths, so that
 * systemd reads it last.
 */
export function lastDropIn(paths: readonly string[]): string {
  const names = paths.map((path) => path.replace(/.*\//, ""));
  const lastName = names.toSorted().at(-1) ?? "";
  return lastName < "walnut.conf" ? "walnut.conf" : lastName.replace(/\.conf$/, "_walnut.conf");
}

/** Splits a text at white space, and drops its quotes and backslashes. */
function bareWords(text: string): string[] {
  return text.replaceAll(/["'\\]/g, "").match(/\S+/g) ?? [];
}

function unquoted(text: string): string {
  return text.replace(/^(["'])(.*)\1$/, "$2");
}
