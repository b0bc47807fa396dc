/**
 * The entries of the command table for the task "Other": the commands that describe the program
 * itself.
 */
import type { Entries, Flags } from "../../../cli/command/command.ts";
import { VERSION_ENTRY } from "../../../cli/etcdctl/cluster/entries.ts";

const NO_DESCRIPTIONS = {
  "--no-descriptions": "omit the descriptions of the candidates",
} satisfies Flags;

export const OTHER_COMMANDS = {
  version: VERSION_ENTRY,
  options: {
    summary: "Show the flags shared by all commands that connect to a server",
    examples: ["walnut options"],
    usage: "[options]",
    isOffline: () => true,
    load: async () => (await import("../parser.ts")).printGlobalFlags,
  },
  completion: {
    summary: "Print the completion script for a shell",
    commands: {
      bash: {
        summary: "Print the completion script for bash",
        examples: [
          "source <(walnut completion bash)                              # for this shell",
          "walnut completion bash > /etc/bash_completion.d/walnut        # for every shell",
        ],
        usage: "[options]",
        flags: NO_DESCRIPTIONS,
        loadText: async () => (await import("../completion/scripts.ts")).bash,
      },
      zsh: {
        summary: "Print the completion script for zsh",
        examples: [
          "source <(walnut completion zsh)                               # for this shell",
          'walnut completion zsh > "${fpath[1]}/_walnut"                 # for every shell',
        ],
        usage: "[options]",
        flags: NO_DESCRIPTIONS,
        loadText: async () => (await import("../completion/scripts.ts")).zsh,
      },
      fish: {
        summary: "Print the completion script for fish",
        examples: [
          "walnut completion fish | source                               # for this shell",
          "walnut completion fish > ~/.config/fish/completions/walnut.fish",
        ],
        usage: "[options]",
        flags: NO_DESCRIPTIONS,
        loadText: async () => (await import("../completion/scripts.ts")).fish,
      },
      powershell: {
        summary: "Print the completion script for PowerShell",
        examples: [
          "walnut completion powershell | Out-String | Invoke-Expression # add it to the profile for every shell",
        ],
        usage: "[options]",
        flags: NO_DESCRIPTIONS,
        loadText: async () => (await import("../completion/scripts.ts")).powershell,
      },
    },
  },
  help: { summary: "Show the help of a command" },
} as const satisfies Entries;
