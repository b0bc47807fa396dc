/**
 * `defrag`: defragments the database files of running members, or with `--data-dir` that of a
 * stopped one.
 */
import { databaseOf, wrongKindError } from "../../tools/inspect/source-parts.ts";
import { Backend } from "../../storage/mvcc/backend/backend.ts";
import { boltEngine, makeBoltEngine } from "../../storage/mvcc/backend/bolt-engine.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import type { CommandIo } from "../command-line/command-io.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { withReadingBar } from "../print/reading-bar.ts";
import { whenUnlocked, withPlainErrors, type TimeoutFlag } from "../sources/file-access.ts";
import { sourceAt } from "../sources/source.ts";
import type { Run } from "../command-line/command.ts";
import {
  CommandFailure,
  describeCallError,
  ExitCode,
  requiredFlags,
  rejectArguments,
} from "../command-line/failure.ts";
import { clientName } from "../program-name.ts";
import { endpointsOf } from "../cluster/cluster.ts";
import { describeFindings, readFindings } from "../../recovery/restore/findings.ts";
import { withSha256 } from "../sources/with-sha256.ts";

/**
 * Defragments the file. While a member has it open, it waits, as etcdutl does.
 *
 * @param timeoutMs how long it waits; 0 for no limit
 * @throws CommandFailure where the file is missing, corrupt or still in use; nothing is changed
 *   then
 */
function defragmentDirectory(dataDir: string, timeoutMs: number, io: CommandIo): Promise<void> {
  return withPlainErrors(defragmentFile(dataDir, timeoutMs, io));
}

async function defragmentFile(
  dataDir: string,
  timeoutMs: number,
  { err }: CommandIo,
): Promise<void> {
  const platform = nodePlatform({ log: { level: "warn" } });
  const source = await sourceAt(platform.disk, dataDir, "existing");
  if (source.kind === "server") {
    throw wrongKindError(
      source,
      "a data directory",
      "give the URL to --endpoints, without --data-dir",
    );
  }
  // A snapshot would lose its checksum, and the archive with it a state to recover from.
  if (source.kind === "archive" || source.kind === "backup") {
    throw wrongKindError(source, "a data directory", "name the --data-dir of a stopped member");
  }
  const { path } = await databaseOf(platform.disk, source);
  await withReadingBar("Defragmenting", 3, (disk) =>
    defragmentAt({ ...platform, disk }, path, timeoutMs, err),
  );
}

async function defragmentAt(
  platform: Platform,
  path: string,
  timeoutMs: number,
  err: CommandIo["err"],
): Promise<void> {
  for (const line of describeFindings(path, await readFindings(withSha256(platform), { path }))) {
    err(`walnut: ${line}\n`);
  }
  const waiting = `waiting for etcd to close and release its lock on ${JSON.stringify(path)}. To defrag a running etcd instance, omit --data-dir.\n`;
  // A stopped member with a wrong sum needs a repair, which may need the old pages that a
  // defragmentation drops.
  const checking = makeBoltEngine({ pageSum: "check" });
  const open = (): Promise<Backend> =>
    Backend.open(platform, path, { engine: boltEngine }, checking);
  const backend = await whenUnlocked(open, timeoutMs, () => err(waiting));
  try {
    const before = backend.sizeBytes;
    await backend.defragment();
    err(
      `walnut: the size of ${path} is ${humanBytes(backend.sizeBytes)}, reduced from ${humanBytes(before)}\n`,
    );
  } finally {
    await backend.close();
  }
}

/** The flags of `defrag`. */
export interface DefragFlags extends TimeoutFlag {
  readonly cluster?: boolean;
  readonly dataDir: string;
}

/** `defrag` */
export const defrag: Run<DefragFlags> = async (context, args, { cluster, dataDir, timeout }) => {
  rejectArguments(
    args,
    "defrag command accepts no arguments: name the members with --endpoints, or a directory with --data-dir",
  );
  const { io, client } = context;
  const { defragLockTimeoutMs, defragShowsTime } = context.globals.behaviour;
  if (dataDir !== "") {
    await defragmentDirectory(dataDir, timeout ?? defragLockTimeoutMs, io);
    return;
  }
  // etcdutl never touches a running member, which a defragmentation would pause.
  if (clientName() === "etcdutl") requiredFlags({ "data-dir": undefined });
  let failed = false;
  for (const endpoint of await endpointsOf(context, cluster)) {
    const began = io.now();
    const took = (end: string): string =>
      defragShowsTime ? `. took ${formatDuration(io.now() - began)}${end}` : "";
    try {
      await client.defragment(endpoint);
      io.out(`Finished defragmenting etcd member[${endpoint}]${took("")}\n`);
    } catch (error) {
      failed = true;
      io.err(
        `Failed to defragment etcd member[${endpoint}]${took(".")} (${describeCallError(error)})\n`,
      );
    }
  }
  const advice = "the lines above show which one, and why: run the command again for that endpoint";
  if (failed) {
    throw new CommandFailure(ExitCode.error, "a member was not defragmented", {
      isReported: true,
      advice,
    });
  }
};
