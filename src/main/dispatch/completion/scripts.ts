/**
 * The scripts that `walnut completion SHELL` prints.
 *
 * A script has no list of commands or flags. It asks the hidden command `__complete` for the
 * candidates (`complete.ts`). So even a script that was saved long ago completes the commands of
 * the installed program.
 */

interface ScriptFlags {
  /** Whether the shell shows the candidates without their descriptions. */
  readonly noDescriptions: boolean;
}

/** Returns the script for bash. It has no descriptions, because bash inserts what it shows. */
export const bash = (): string => `# bash completion for walnut
_walnut() {
  local line words=("\${COMP_WORDS[@]:1:COMP_CWORD}")
  COMPREPLY=()
  while IFS= read -r line; do
    case "$line" in
      :files) compopt -o default ;;
      :none) ;;
      *) COMPREPLY+=("\${line%%$'\\t'*}") ;;
    esac
  done < <("\${COMP_WORDS[0]}" __complete "\${words[@]}" 2>/dev/null)
}
complete -F _walnut walnut
`;

export const zsh = ({ noDescriptions }: ScriptFlags): string => `#compdef walnut
_walnut() {
  local line files=0
  local -a texts shown
  while IFS= read -r line; do
    case "$line" in
      :files) files=1 ;;
      :none) ;;
      *)
        texts+=("\${line%%$'\\t'*}")
        ${noDescriptions ? `shown+=("\${line%%$'\\t'*}")` : `shown+=("\${line%%$'\\t'*}  \${line#*$'\\t'}")`}
        ;;
    esac
  done < <("\${words[1]}" __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)
  (( \${#texts} )) && compadd -l -d shown -a texts
  (( files )) && _files
}
if [ "$funcstack[1]" = "_walnut" ]; then _walnut "$@"; else compdef _walnut walnut; fi
`;

export const fish = ({ noDescriptions }: ScriptFlags): string => `# fish completion for walnut
function __walnut_complete
    set -l words (commandline -opc) (commandline -ct)
    set -e words[1]
    for line in (walnut __complete $words 2>/dev/null)
        switch $line
            case :files
                __fish_complete_path (commandline -ct)
            case :none
            case '*'
                ${noDescriptions ? "string split -f 1 \\t $line" : "echo $line"}
        end
    end
end
complete -c walnut -f -a '(__walnut_complete)'
`;

/** Returns the script for PowerShell. */
export const powershell = ({
  noDescriptions,
}: ScriptFlags): string => `# PowerShell completion for walnut
Register-ArgumentCompleter -Native -CommandName walnut -ScriptBlock {
    param($word, $ast, $position)
    $words = @($ast.CommandElements | Select-Object -Skip 1 | Where-Object { $_.Extent.StartOffset -lt $position } | ForEach-Object { "$_" })
    if ($word -eq '') { $words += '""' }
    & walnut __complete @words 2>$null | ForEach-Object {
        if ($_ -eq ':none' -or $_ -eq ':files') { return }
        $text, $help = $_ -split "\`t", 2
        ${noDescriptions ? "$help = $text" : "if (-not $help) { $help = $text }"}
        [System.Management.Automation.CompletionResult]::new($text, $text, 'ParameterValue', $help)
    }
}
`;
