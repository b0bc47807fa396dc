/** `defrag --data-dir`: defragments the database file of a stopped member. Loaded only for this command. */
import { databaseOf, wrongKind } from "../../tools/inspect/source-parts.js";
import { Backend, boltEngine } from "../../storage/mvcc/index.js";
import { nodePlatform } from "../../base/platform/node/index.js";
import type { CommandIo } from "../command-line/command-io.js";
import { humanBytes } from "../command-line/go-text.js";
import { whenUnlocked, withPlainErrors } from "../sources/file-access.js";
import { sourceAt } from "../sources/source.js";

/**
 * Defragments the file. While a member has it open, it waits, as etcdutl does.
 *
 * @param timeoutMs how long it waits; 0 for no limit
 * @throws CommandFailure where the file is missing, corrupt or still in use; nothing is changed then
 */
export function defragmentDirectory(dataDir: string, timeoutMs: number, io: CommandIo): Promise<void> {
  return withPlainErrors(defragment(dataDir, timeoutMs, io));
}

async function defragment(dataDir: string, timeoutMs: number, { err }: CommandIo): Promise<void> {
  const platform = nodePlatform({ log: { level: "warn" } });
  const source = await sourceAt(platform.disk, dataDir, "existing");
  if (source.kind === "server")
    throw wrongKind(source, "a data directory", "give the URL to --endpoints, without --data-dir");
  // A snapshot would lose its checksum, and the archive with it a state to recover from.
  if (source.kind === "archive" || source.kind === "backup")
    throw wrongKind(source, "a data directory", "name the --data-dir of a stopped member");
  const { path } = await databaseOf(platform.disk, source);
  const waiting = `waiting for etcd to close and release its lock on ${JSON.stringify(path)}. To defrag a running etcd instance, omit --data-dir.\n`;
  const open = (): Promise<Backend> => Backend.open(platform, path, { engine: boltEngine });
  const backend = await whenUnlocked(open, timeoutMs, () => err(waiting));
  try {
    const before = backend.sizeBytes;
    await backend.defragment();
    err(`walnut: the size of ${path} is ${humanBytes(backend.sizeBytes)}, reduced from ${humanBytes(before)}\n`);
  } finally {
    await backend.close();
  }
}
