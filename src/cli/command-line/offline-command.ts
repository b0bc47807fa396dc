/** What the files of the offline commands share: how a command is registered. */
import { Command, InvalidArgumentError } from "commander";
import { withoutPasswords } from "../given-passwords.js";
import { escapeLines } from "../../base/control-characters.js";
import { openFileMemory } from "../../base/platform/node/file-memory.js";
import { nodePlatform } from "../../base/platform/node/index.js";
import { describeCommand, examplesText, HELP_FORMAT } from "./descriptions.js";

export type NodePlatform = ReturnType<typeof offlinePlatform>;

/** The real environment, for a process that should take little memory whatever the size of a directory. */
// oxlint-disable-next-line typescript/explicit-function-return-type
export function offlinePlatform() {
  return { ...nodePlatform({ log: { level: "warn" } }), openFileMemory };
}

export interface OfflineContext {
  readonly platform: NodePlatform;
  /** Sets the exit code of the process, which is 0 otherwise. A command that throws exits with 1. */
  readonly exit: (code: number) => void;
}

/** Adds the commands of one file to the program. */
export type RegisterCommands = (program: Command, context: OfflineContext) => void;

/** The program `walnut`, to which commands are added. */
export function emptyProgram(): Command {
  return new Command("walnut")
    .exitOverride()
    .configureHelp(HELP_FORMAT)
    .configureOutput({ outputError: (text, write) => write(escapeLines(withoutPasswords(text))) });
}

/**
 * Adds a command or a group, with its summary and examples from `descriptions.ts`.
 *
 * @param isDefault whether a group without the name of a command runs this one
 */
export function addCommand(parent: Command, name: string, isDefault = false): Command {
  const path = parent.parent === null ? name : `${parent.name()} ${name}`;
  const command = parent.command(name, { isDefault }).description(describeCommand(path).summary).exitOverride();
  return command.addHelpText("after", () => examplesText(path));
}

/** Parses the index of an entry. */
export function parseIndex(text: string): number {
  const index = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(index))
    throw new InvalidArgumentError("It must be the index of an entry.");
  return index;
}
