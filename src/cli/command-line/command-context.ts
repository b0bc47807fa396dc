/** What every command is called with. */
import type { Client } from "../../client/index.js";
import type { CommandIo } from "./command-io.js";
import type { Globals } from "../connection/global-flags.js";
import type { Printer } from "../print/printer.js";

/** Everything that a command needs. */
export interface CommandContext {
  readonly io: CommandIo;
  readonly globals: Globals;
  readonly printer: Printer;
  readonly client: Client;
  /** The words after `--`, where a command runs another one; undefined without a `--`. */
  readonly execWords: readonly string[] | undefined;
}

/** A command. */
export type Run<Options> = (context: CommandContext, args: string[], options: Options) => Promise<void>;
