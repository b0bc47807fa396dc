/**
 * Completion in the shell: `completion bash|zsh|fish|powershell` prints a script, which calls the hidden command `__complete` for the candidates. So
 * commands and flags are always those of the installed program, even with an older script.
 *
 * `__complete WORDS... LAST` prints a line for each candidate, `TEXT<tab>DESCRIPTION`, and a last line: `:files` where names of files are possible,
 * too, or `:none`.
 */
import type { Command, Option } from "commander";
import { ETCD_VERSIONS } from "../../base/versions/index.js";
import { mayStandAlone } from "../server/flag-description.js";
import { flagDescription, SERVER_FLAGS, type FlagName } from "../server/flags.js";
import { arrangeArguments } from "../command-line/argument-order.js";
import type { CommandIo } from "../command-line/command-io.js";
import { commandNames, GROUPS, OFFLINE_GROUPS } from "../command-line/command-names.js";
import { emulateOption } from "../command-line/emulate-option.js";
import { describeCommand, examplesText } from "../command-line/descriptions.js";
import { commandAt } from "../command-line/flag-faults.js";
import { noOption } from "../connection/global-flags.js";

/** A word that may come next. */
export interface Candidate {
  readonly text: string;
  readonly help: string;
}

/** What may come next. */
export interface Completion {
  readonly candidates: readonly Candidate[];
  readonly files: boolean;
}

const COMPLETE = "__complete";

const VALUES: Readonly<Record<string, readonly string[]>> = {
  "--write-out": ["simple", "json", "fields", "table", "protobuf"],
  "--emulate": ETCD_VERSIONS,
  "--target-version": ETCD_VERSIONS,
  "--load": ["s", "m", "l", "xl"],
  "--consistency": ["l", "s"],
  "--order": ["ASCEND", "DESCEND"],
  "--sort-by": ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
};
const FILE_FLAGS = /^--(?:dest-)?(?:cert|key|cacert)$|^--(?:data-dir|wal-dir|config-file|log-outputs)$|-file$/;
const FILE_COMMANDS = /^(?:snapshot|wal|db) |^hashkv$/;

/** Finds the candidates. @param words after `walnut`; the last one is being typed, and may be empty */
export function complete(program: Command, words: readonly string[]): Completion {
  const { before, typed, isValue, prefix } = splitTyped(words);
  const path = pathOf(arrangeArguments(before));
  const command = commandAt(program, path);
  const options = optionsOf(program, command, path);
  const flag = isValue ? options.find((each) => matchesFlag(each, before.at(-1)!)) : undefined;
  if (flag !== undefined && flag.takesValue) {
    const values = (VALUES[flag.text] ?? []).map((text) => ({ text: prefix + text, help: "" }));
    return { candidates: beginning(values, prefix + typed), files: FILE_FLAGS.test(flag.text) };
  }
  if (typed.startsWith("-")) return { candidates: beginning(options, typed), files: false };
  const names = namesAt(path);
  return { candidates: beginning(names, typed), files: FILE_COMMANDS.test(path.join(" ")) && names.length === 0 };
}

/** The words of the command: one, or two in a group. */
function pathOf(arranged: readonly string[]): string[] {
  const [first = ""] = arranged;
  const words = arranged.slice(0, first in GROUPS || first in OFFLINE_GROUPS ? 2 : 1);
  return words.filter((word) => !word.startsWith("-"));
}

/** Finds out what is being typed. bash splits words at `=`; the other shells keep `--flag=value` in one. */
function splitTyped(words: readonly string[]): {
  readonly before: readonly string[];
  readonly typed: string;
  readonly isValue: boolean;
  readonly prefix: string;
} {
  const [last = ""] = words.slice(-1);
  const typed = last === '""' ? "" : last; // an empty word, from a shell that cannot pass one
  const before = words.slice(0, -1);
  if (typed === "=" && before.at(-1)?.startsWith("--") === true)
    return { before, typed: "", isValue: true, prefix: "" };
  if (before.at(-1) === "=") return { before: before.slice(0, -1), typed, isValue: true, prefix: "" };
  const attached = /^(--[\w-]+)=(.*)$/s.exec(typed);
  if (attached === null) return { before, typed, isValue: before.at(-1)?.startsWith("-") === true, prefix: "" };
  const [, flag, value] = attached as unknown as [string, string, string];
  return { before: [...before, flag], typed: value, isValue: true, prefix: `${flag}=` };
}

interface KnownOption extends Candidate {
  readonly short: string | undefined;
  readonly takesValue: boolean;
}

function matchesFlag({ text, short }: KnownOption, word: string): boolean {
  return word === text || word === short;
}

function namesAt(path: readonly string[]): readonly Candidate[] {
  const [first] = path;
  if (path.length > 1) return [];
  if (first === undefined) return commandNames().map((text) => ({ text, help: describeCommand(text).summary }));
  const inGroup = GROUPS[first] ?? OFFLINE_GROUPS[first] ?? [];
  return inGroup.map((text) => ({ text, help: describeCommand(`${first} ${text}`).summary }));
}

function optionsOf(program: Command, command: Command | undefined, path: readonly string[]): readonly KnownOption[] {
  if (command !== undefined) {
    return command.options.filter(({ hidden }) => !hidden).map(known);
  }
  if (path.length > 0) return [];
  // Without a command these may be the flags of a server, or global flags of the client.
  const server = (Object.keys(SERVER_FLAGS) as FlagName[]).flatMap((name): KnownOption[] => {
    const flag = flagDescription(name);
    const { help } = flag;
    return help === undefined ? [] : [{ text: `--${name}`, help, short: undefined, takesValue: !mayStandAlone(flag) }];
  });
  const globals = program.commands.find((each) => each.name() === "version")!.options.map(known);
  const all = new Map([...globals, ...server].map((option) => [option.text, option]));
  return [...all.values()];
}

function known({ long, short, description, required }: Option): KnownOption {
  return { text: long ?? "", help: description, short: short ?? undefined, takesValue: required };
}

function beginning<Text extends Candidate>(candidates: readonly Text[], typed: string): Text[] {
  return candidates.filter(({ text }) => text.startsWith(typed));
}

/** The output of `__complete`. */
export function describeCompletion({ candidates, files }: Completion): string {
  const lines = candidates.map(({ text, help }) => `${text}\t${help.replace(/\s+/g, " ")}`);
  return [...lines, files ? ":files" : ":none", ""].join("\n");
}

/** Adds the commands that print the scripts. */
export function registerCompletion(program: Command, group: Command, io: CommandIo): void {
  for (const [shell, script] of Object.entries(SHELLS)) {
    group
      .command(shell)
      .description(describeCommand(`completion ${shell}`).summary)
      .copyInheritedSettings(program)
      .usage("[options]")
      .addOption(noOption("--no-descriptions", "omit the descriptions of the candidates"))
      .addOption(emulateOption())
      .addHelpText("after", () => examplesText(`completion ${shell}`))
      .action(({ noDescriptions }: { noDescriptions?: boolean }) => io.out(script(noDescriptions !== true)));
  }
}

// ---- the scripts ----------------------------------------------------------------------------------------------------

/** Each script, with or without descriptions. */
const SHELLS: Readonly<Record<string, (described: boolean) => string>> = {
  // bash shows the candidates as they are inserted, so without descriptions.
  bash: () => `# bash completion for walnut
_walnut() {
  local line words=("\${COMP_WORDS[@]:1:COMP_CWORD}")
  COMPREPLY=()
  while IFS= read -r line; do
    case "$line" in
      :files) compopt -o default ;;
      :none) ;;
      *) COMPREPLY+=("\${line%%$'\\t'*}") ;;
    esac
  done < <("\${COMP_WORDS[0]}" ${COMPLETE} "\${words[@]}" 2>/dev/null)
}
complete -F _walnut walnut
`,
  zsh: (described) => `#compdef walnut
_walnut() {
  local line files=0
  local -a texts shown
  while IFS= read -r line; do
    case "$line" in
      :files) files=1 ;;
      :none) ;;
      *)
        texts+=("\${line%%$'\\t'*}")
        ${described ? `shown+=("\${line%%$'\\t'*}  \${line#*$'\\t'}")` : `shown+=("\${line%%$'\\t'*}")`}
        ;;
    esac
  done < <("\${words[1]}" ${COMPLETE} "\${(@)words[2,CURRENT]}" 2>/dev/null)
  (( \${#texts} )) && compadd -l -d shown -a texts
  (( files )) && _files
}
if [ "$funcstack[1]" = "_walnut" ]; then _walnut "$@"; else compdef _walnut walnut; fi
`,
  fish: (described) => `# fish completion for walnut
function __walnut_complete
    set -l words (commandline -opc) (commandline -ct)
    set -e words[1]
    for line in (walnut ${COMPLETE} $words 2>/dev/null)
        switch $line
            case :files
                __fish_complete_path (commandline -ct)
            case :none
            case '*'
                ${described ? "echo $line" : "string split -f 1 \\t $line"}
        end
    end
end
complete -c walnut -f -a '(__walnut_complete)'
`,
  powershell: (described) => `# PowerShell completion for walnut
Register-ArgumentCompleter -Native -CommandName walnut -ScriptBlock {
    param($word, $ast, $position)
    $words = @($ast.CommandElements | Select-Object -Skip 1 | Where-Object { $_.Extent.StartOffset -lt $position } | ForEach-Object { "$_" })
    if ($word -eq '') { $words += '""' }
    & walnut ${COMPLETE} @words 2>$null | ForEach-Object {
        if ($_ -eq ':none' -or $_ -eq ':files') { return }
        $text, $help = $_ -split "\`t", 2
        ${described ? "if (-not $help) { $help = $text }" : "$help = $text"}
        [System.Management.Automation.CompletionResult]::new($text, $text, 'ParameterValue', $help)
    }
}
`,
};
