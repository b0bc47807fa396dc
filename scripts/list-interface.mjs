// Prints everything that users of a build rely on, as JSON: exported names, server flags, commands with their flags, HTTP routes.
//   node scripts/list-interface.mjs [FOLDER]      FOLDER is a built project; this one by default
//
// test/compat/interface.test.ts compares the list of this build with that of a release.
import { execFile } from "node:child_process";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { exportedNames } from "./exported-names.mjs";

const root = resolve(process.argv[2] ?? join(import.meta.dirname, ".."));
const built = (path) => import(pathToFileURL(join(root, "dist", "src", path)).href);

const exported = [...exportedNames(root)].map(([entry, names]) => [entry, [...names.keys()]]);
const { SERVER_FLAGS } = await built("cli/server/flags.js");
process.stdout.write(
  `${JSON.stringify(
    {
      exports: Object.fromEntries(exported),
      serverFlags: Object.keys(SERVER_FLAGS).sort(),
      commands: { ...(await clientCommands()), ...(await offlineCommands()) },
      httpRoutes: await httpRoutes(),
    },
    undefined,
    2,
  )}\n`,
);

/** The flags of each client command, by its words. */
async function clientCommands() {
  const { registerClientCommands } = await built("cli/commands/index.js");
  const { Command } = await import(pathToFileURL(join(root, "node_modules", "commander", "esm.mjs")).href);
  const program = new Command("walnut");
  registerClientCommands(program, { env: {} });
  const found = {};
  const visit = (command, path) => {
    for (const each of command.commands) {
      for (const name of [each.name(), ...each.aliases()]) {
        const words = [...path, name];
        if (each.commands.length > 0) visit(each, words);
        else found[words.join(" ")] = each.options.flatMap(({ short, long }) => [short, long].filter(Boolean)).sort();
      }
    }
  };
  visit(program, []);
  return found;
}

/** The same for `wal` and `db`, from their help. */
async function offlineCommands() {
  const help = async (...words) => {
    const main = join(root, "dist", "src", "cli", "main.js");
    const { stdout } = await promisify(execFile)(process.execPath, [main, ...words, "--help"]);
    return stdout;
  };
  const inGroup = async (group) => {
    const [, list] = (await help(group)).split("Commands:\n");
    const names = [...list.matchAll(/^ {2}(\S+) /gm)].map(([, name]) => name).filter((name) => name !== "help");
    return Promise.all(
      names.map(async (name) => {
        const flags = [...(await help(group, name)).matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag]) => flag);
        return [`${group} ${name}`, flags.map(String).sort()];
      }),
    );
  };
  return Object.fromEntries((await Promise.all(["wal", "db"].map(inGroup))).flat());
}

/** The paths that the client port serves. */
async function httpRoutes() {
  const [{ createHttpTable, profileEndpoints }, { GATEWAY_ROUTES }] = await Promise.all([
    built("server/api/index.js"),
    built("server/gateway/routes.js"),
  ]);
  const plain = createHttpTable({ member: {}, metrics: {}, exposition: () => undefined });
  return [...plain.keys(), ...profileEndpoints().keys(), ...GATEWAY_ROUTES.keys()].map(String).sort();
}
