/** Lists what an operator can type: the server's flags, the commands with their flags, and the values of the chart. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Command, type Option } from "commander";
import type { Build } from "./build.js";
import type { Interface } from "./interface.js";

/** The part of a JSON schema that names values. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly $ref?: string;
  readonly enum?: readonly (string | boolean)[];
}

/** Adds them to `found`. */
export async function listSettings(build: Build, found: Interface): Promise<void> {
  const { SERVER_FLAGS } = await build.load<{ SERVER_FLAGS: object }>("cli/server/flags.ts");
  for (const name of Object.keys(SERVER_FLAGS)) found.add(`flag --${name}`);

  if (build.has("cli/command-table.ts")) await listTable(build, found);
  else await listPrograms(build, found);

  const path = join(build.root, "packaging/chart/walnut/values.schema.json");
  if (!existsSync(path)) return;
  const schema = JSON.parse(readFileSync(path, "utf8")) as Schema;
  listValues(schema, schema, "chart ", found);
}

/** Each entry of the table becomes a parser, as when it runs. */
async function listTable(build: Build, found: Interface): Promise<void> {
  const { COMMANDS_BY_TASK } = await build.load<{ COMMANDS_BY_TASK: Record<string, object> }>("cli/command-table.ts");
  const { addEntry, emulateOption } = await build.load<{
    addEntry: (parent: Command, name: string, entry: unknown) => void;
    emulateOption: () => Option;
  }>("cli/command-line/parser.ts");
  const program = new Command("walnut").addOption(emulateOption());
  for (const [name, entry] of Object.values(COMMANDS_BY_TASK).flatMap(Object.entries)) addEntry(program, name, entry);
  listCommands(program, "command", found);
}

/** Releases before the table have one program for the client's commands, and one for the others. */
async function listPrograms(build: Build, found: Interface): Promise<void> {
  const client = new Command("walnut");
  const { registerClientCommands } = await build.load<{
    registerClientCommands: (program: Command, context: object) => void;
  }>("cli/commands/index.ts");
  registerClientCommands(client, { env: {} });
  listCommands(client, "command", found);
  if (build.has("cli/offline/program.ts")) {
    const { offlineProgram } = await build.load<{ offlineProgram: () => Command }>("cli/offline/program.ts");
    listCommands(offlineProgram(), "command", found);
  } else {
    for (const group of ["wal", "db"]) await listFromHelp(build, [group], found);
  }
}

function listCommands(parent: Command, item: string, found: Interface): void {
  found.add(
    item,
    parent.options.flatMap(({ short, long }) => [short, long].filter((flag) => flag !== undefined)),
  );
  for (const command of parent.commands)
    for (const name of [command.name(), ...command.aliases()]) listCommands(command, `${item} ${name}`, found);
}

/** The first release does not export its offline commands. */
async function listFromHelp(build: Build, words: readonly string[], found: Interface): Promise<void> {
  const [flags = "", commands = ""] = (await build.walnut(...words, "--help")).split("Commands:\n");
  found.add(`command ${words.join(" ")}`, flags.match(/(?<=^ {2})--[\w-]+/gm) ?? []);
  for (const name of commands.match(/(?<=^ {2})(?!help)\w+/gm) ?? [])
    await listFromHelp(build, [...words, name], found);
}

function listValues(root: Schema, { properties = {} }: Schema, prefix: string, found: Interface): void {
  for (const [name, given] of Object.entries(properties)) {
    const schema = given.$ref === undefined ? given : root.definitions![given.$ref.split("/").at(-1)!]!;
    found.add(prefix + name, schema.enum?.map(String));
    listValues(root, schema, `${prefix}${name}.`, found);
  }
}
