/** `walnut archive fetch`. Loaded only for this command. */
import { resolve } from "node:path";
import { fetchArchive } from "../../backup/archive/index.js";
import { shellPath } from "../../base/shell-word.js";
import { NodeDisk } from "../../base/platform/node/index.js";
import type { FetchFlags } from "./flags.js";
import { print } from "../print/print.js";
import { withBar } from "../print/progress.js";
import { ShellCommand } from "./shell-command.js";

/** @throws ArchiveError */
export async function fetchFiles(path: string, { restoreCommand, all, index }: FetchFlags): Promise<void> {
  const archive = resolve(path);
  const command = new ShellCommand(restoreCommand, archive);
  const { fetched, present } = await withBar("Fetching", (show) =>
    fetchArchive(new NodeDisk(), archive, (to, name) => command.run(to, name), all === true ? 0 : index, show),
  );
  print(
    `${archive}: ${fetched.length} files fetched, ${present.length} were there already`,
    `Check the archive with: walnut archive verify ${shellPath(path)}`,
  );
}
