/** `--cluster-dir` for the commands that also work on files. */
import type { Command } from "commander";
import { maybeClusterDir } from "../cluster-dir/layout.js";
import { GLOBAL_FLAGS } from "../commands/global-flag-table.js";
import { cleanEnvironment } from "../environment.js";
import { globalsOf } from "./client-flags.js";

/** Adds the flag to each command that connects to a cluster or opens a backup. */
export function addClusterDirFlag(command: Command): void {
  if (command.options.some(({ long }) => long === "--cacert" || long === "--backup-identity-file"))
    command.option("--cluster-dir <dir>", GLOBAL_FLAGS.find(({ name }) => name === "cluster-dir")!.help);
  for (const each of command.commands) addClusterDirFlag(each);
}

/** Commands that read either a path or `--endpoints`, and how many members they ask. `undo` is missing, because `--endpoints` makes it write. */
const MEMBERS_ASKED: Readonly<Record<string, "all" | "one">> = {
  doctor: "all",
  open: "all",
  export: "one",
  sizes: "one",
};

/** Lets such a command read the cluster of `--cluster-dir` if it was given neither. */
export async function defaultEndpoints(command: Command): Promise<void> {
  const flags = command.opts();
  const asked = MEMBERS_ASKED[command.name()];
  if (asked === undefined || command.args.length > 0 || flags["endpoints"] !== undefined) return;
  if (maybeClusterDir(flags["clusterDir"], cleanEnvironment()) === undefined) return;
  const globals = await globalsOf({ clusterDir: flags["clusterDir"] });
  const endpoints =
    asked === "all"
      ? globals.endpoints.join(",")
      : await (await import("../commands/kv-and-cluster.js")).currentEndpoint(globals);
  command.setOptionValue("endpoints", endpoints);
}
