/** Lists what an operator can type: the server's flags, the commands with their flags, and the values of the chart. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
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

  const client = new Command("walnut");
  const { registerClientCommands } = await build.load<{
    registerClientCommands: (program: Command, context: object) => void;
  }>(build.has("cli/commands/index.ts") ? "cli/commands/index.ts" : "cli/command-line/run.ts");
  registerClientCommands(client, { env: {} });
  listCommands(client, "command", found);
  const offline = ["cli/offline/program.ts", "cli/command-line/program.ts"].find((path) => build.has(path));
  if (offline !== undefined) {
    const { offlineProgram } = await build.load<{ offlineProgram: () => Command }>(offline);
    listCommands(offlineProgram(), "command", found);
  } else {
    for (const group of ["wal", "db"]) await listFromHelp(build, [group], found);
  }

  const path = join(build.root, "packaging/chart/walnut/values.schema.json");
  if (!existsSync(path)) return;
  const schema = JSON.parse(readFileSync(path, "utf8")) as Schema;
  listValues(schema, schema, "chart ", found);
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
