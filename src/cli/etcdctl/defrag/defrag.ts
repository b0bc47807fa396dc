/**
 * The command `defrag`. It asks running members to defragment their database files, as etcdctl
 * does. With `--data-dir`, it defragments the file of a stopped member itself, as etcdutl does.
 */
import { databaseOf, wrongKindError } from "../../../readers/source/source-parts.ts";
import { Backend } from "../../../storage/mvcc/backend/backend.ts";
import { boltEngine, makeBoltEngine } from "../../../storage/mvcc/backend/bolt-engine.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { withReadingBar } from "../../print/reading-bar.ts";
import { whenUnlocked, withPlainErrors, type TimeoutFlag } from "../../sources/file-access.ts";
import { sourceAt } from "../../sources/source.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import {
  CommandFailure,
  describeCallError,
  ExitCode,
  requiredFlags,
  rejectArguments,
} from "../../io/failure.ts";
import { clientName } from "../../../config/environment/program-name.ts";
import { selectEndpoints } from "../cluster/endpoint.ts";
import { describeFindings, readFindings } from "../../../recovery/restore/findings.ts";
import { withSha256 } from "../../sources/with-sha256.ts";
import { withOwnerKept } from "../../command/file-owner.ts";

/** About how many times an offline defragmentation reads the file, for the progress bar. */
const READING_PASSES = 3;

export interface DefragFlags extends TimeoutFlag {
  readonly cluster?: boolean;
  /** Empty if the flag is not given. */
  readonly dataDir: string;
}

export const defrag: Run<DefragFlags> = async (context, args, { cluster, dataDir, timeout }) => {
  rejectArguments(
    args,
    "defrag command accepts no arguments: name the members with --endpoints, or a directory with --data-dir",
  );
  if (dataDir !== "") {
    const timeoutMs = timeout ?? context.globals.behaviour.defragLockTimeoutMs;
    await withPlainErrors(defragmentDirectory(dataDir, timeoutMs, context.io));
    return;
  }

  // etcdutl never touches a running member, which a defragmentation would pause. So under that
  // name, the missing flag is an error.
  if (clientName() === "etcdutl") requiredFlags({ "data-dir": undefined });
  await defragmentMembers(context, await selectEndpoints(context, cluster));
};

/**
 * Defragments running members, one after the other.
 *
 * @throws CommandFailure after the last member, if any of them has failed
 */
async function defragmentMembers(
  { io, client, globals }: CommandContext,
  endpoints: readonly string[],
): Promise<void> {
  let hasFailed = false;
  for (const endpoint of endpoints) {
    const startedAt = io.now();
    const durationClause = (fullStop: string): string =>
      globals.behaviour.defragShowsTime
        ? `. took ${formatDuration(io.now() - startedAt)}${fullStop}`
        : "";
    try {
      await client.defragment(endpoint);
      io.out(`Finished defragmenting etcd member[${endpoint}]${durationClause("")}\n`);
    } catch (error) {
      hasFailed = true;
      io.err(
        `Failed to defragment etcd member[${endpoint}]${durationClause(".")} (${describeCallError(error)})\n`,
      );
    }
  }

  if (hasFailed) {
    const advice =
      "the lines above show which one, and why: run the command again for that endpoint";
    throw new CommandFailure(ExitCode.error, "a member was not defragmented", {
      isReported: true,
      advice,
    });
  }
}

/**
 * Defragments the database of a data directory. While a member has the file open, this waits, as
 * etcdutl does. If the file is missing, corrupt or still in use, it fails and changes nothing.
 *
 * @param timeoutMs how long to wait for the member; 0 for no limit
 */
async function defragmentDirectory(
  dataDir: string,
  timeoutMs: number,
  io: CommandIo,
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
  // Defragmenting an archive's snapshot would remove its checksum, and the archive would lose a
  // state to recover from.
  if (source.kind === "archive" || source.kind === "backup") {
    throw wrongKindError(source, "a data directory", "name the --data-dir of a stopped member");
  }

  const { path } = await databaseOf(platform.disk, source);
  await withReadingBar("Defragmenting", READING_PASSES, (disk) =>
    withOwnerKept(path, () => defragmentFile({ ...platform, disk }, path, timeoutMs, io)),
  );
}

async function defragmentFile(
  platform: Platform,
  path: string,
  timeoutMs: number,
  { err }: CommandIo,
): Promise<void> {
  // 1. Print any evidence of damage, before the file is rewritten.
  const findings = await readFindings(withSha256(platform), { path });
  for (const line of describeFindings(path, findings)) err(`walnut: ${line}\n`);

  // 2. Open the file, but only if its page checksum is right. A member with a wrong checksum needs
  //    a repair, which may need the old pages that a defragmentation drops.
  const checkingEngine = makeBoltEngine({ pageSum: "check" });
  const open = (): Promise<Backend> =>
    Backend.open(platform, path, { engine: boltEngine }, checkingEngine);
  const waitingText = `waiting for etcd to close and release its lock on ${JSON.stringify(path)}. To defrag a running etcd instance, omit --data-dir.\n`;
  const backend = await whenUnlocked(open, timeoutMs, () => err(waitingText));

  // 3. Rewrite the file.
  try {
    const bytesBefore = backend.sizeBytes;
    await backend.defragment();
    err(
      `walnut: the size of ${path} is ${humanBytes(backend.sizeBytes)}, reduced from ${humanBytes(bytesBefore)}\n`,
    );
  } finally {
    await backend.close();
  }
}
