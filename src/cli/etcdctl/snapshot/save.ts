/**
 * The command `snapshot save`, which copies the database file of one member.
 *
 * A backup that only looks complete is dangerous, so the command checks three things. The file gets
 * its name only after its SHA-256 was verified. The member must confirm with a quorum that it has
 * all acknowledged writes. And it must know of no damage in its `db`.
 */
import { resolve } from "node:path";
import { describeError } from "../../../base/errors.ts";
import { NodeDisk } from "../../../base/platform/node/disk.ts";
import { publishFile } from "../../../base/platform/publish.ts";
import { DAMAGED_DATABASE_ERROR } from "../../../server/reports/status-errors.ts";
import { withUnfinishedFile } from "../../process/temporary-directories.ts";
import { receiveSnapshot } from "../../../client/receive-snapshot.ts";
import type { Client } from "../../../client/client.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { badArguments, CommandFailure, ExitCode, localPath } from "../../io/failure.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { onlyArgument } from "../../command/only-argument.ts";
import { outputFileFault } from "../../command/output-file.ts";
import { createBar } from "../../print/progress.ts";
import type { Run } from "../../command/command.ts";
import { currentEndpoint, openClient, type Globals } from "../../connection/global-flags.ts";

/** The path that stands for standard output. */
const STANDARD_OUTPUT = "-";

interface SaveFlags {
  /** Skips the check that the member has all acknowledged writes. */
  readonly allowStale?: boolean;
}

/** What a member has said about itself right before its snapshot. */
interface MemberCondition {
  /** Why the member may lack acknowledged writes. Undefined if it has them all, or was not asked. */
  readonly staleReason: string | undefined;
  /** Whether it knows of damage in its `db`. */
  readonly isDamaged: boolean;
}

/** Writes the next bytes of the snapshot. `offset` is their position in the snapshot. */
type WriteParts = (parts: Uint8Array[], offset: number) => Promise<void>;

/**
 * Saves a snapshot. If it may be stale or is damaged, the command fails, but keeps the file,
 * because that may be the last copy of the data.
 */
export const snapshotSave: Run<SaveFlags> = async ({ io, globals }, args, { allowStale }) => {
  const path = onlyArgument(args, globals.behaviour.snapshotSaveUsage);
  const endpoint = await selectEndpoint(globals);
  // A large snapshot takes long, so the default of `--command-timeout` does not apply.
  const timeoutMs = globals.commandTimeoutGiven ? globals.commandTimeoutMs : undefined;

  // All calls share one connection, because a balancer may lead each connection to another member.
  const client = openClient(globals, [endpoint]);
  using cleanup = new DisposableStack();
  cleanup.defer(() => client.close());
  const { staleReason, isDamaged } = await askMember(client, endpoint, allowStale !== true);
  const version = await saveSnapshot(client, endpoint, path, timeoutMs, io);

  const usesStandardOutput = path === STANDARD_OUTPUT;
  const report = usesStandardOutput ? io.err : io.out;
  report(
    usesStandardOutput ? "Snapshot written to standard output\n" : `Snapshot saved at ${path}\n`,
  );
  if (version !== "" && globals.behaviour.snapshotShowsVersion) {
    report(`Server version ${version}\n`);
  }
  if (isDamaged) throw damagedSnapshotFailure(endpoint);
  if (staleReason !== undefined) throw staleSnapshotFailure(endpoint, staleReason);
};

/**
 * Returns the one endpoint to copy from. If the endpoints come from the list in a cluster
 * directory, one of them is chosen. If the user has named several, that is an error, as in
 * etcdctl.
 */
async function selectEndpoint(globals: Globals): Promise<string> {
  if (globals.hasListedEndpoints) return currentEndpoint(globals);
  const { endpoints } = globals;
  if (endpoints.length === 1) return endpoints[0]!;
  throw saveFailure(
    `snapshot must be requested to one selected node, not multiple [${endpoints.join(" ")}]`,
  );
}

/**
 * Saves a snapshot to `path`: the database file, followed by its SHA-256, as etcdutl expects it.
 * The file gets its name only when it is complete.
 *
 * @returns the storage version of the snapshot, which is empty if the member runs 3.5
 * @throws CommandFailure if the checksum is missing or does not match
 */
async function saveSnapshot(
  client: Client,
  endpoint: string,
  path: string,
  timeoutMs: number | undefined,
  io: CommandIo,
): Promise<string> {
  const receive = (write: WriteParts): Promise<string> =>
    receiveVerified(client.snapshot(endpoint, timeoutMs), write);
  try {
    if (path === STANDARD_OUTPUT) return await receive(standardOutputWriter(io));
    return await saveToFile(path, receive);
  } catch (error) {
    if (error instanceof CommandFailure) throw error;
    throw new CommandFailure(ExitCode.interrupted, describeError(error), { cause: error });
  }
}

function standardOutputWriter({ outBinary }: CommandIo): WriteParts {
  if (outBinary !== undefined) return (parts) => outBinary(Buffer.concat(parts));
  throw badArguments(
    "standard output is a terminal, which would damage the snapshot: redirect it to a file, and run kubectl exec or docker exec without -t",
  );
}

/**
 * Lets `receive` write a temporary file, which gets the name `path` only if `receive` succeeds.
 * Returns the result of `receive`.
 */
async function saveToFile(
  path: string,
  receive: (write: WriteParts) => Promise<string>,
): Promise<string> {
  const finalPath = resolve(localPath("<filename>", path));
  const fault = outputFileFault(
    path,
    `the path of a file, or ${STANDARD_OUTPUT} for standard output`,
  );
  if (fault !== undefined) throw saveFailure(fault);

  const temporaryPath = `${finalPath}.part`;
  const disk = new NodeDisk();
  let version = "";
  try {
    await withUnfinishedFile(temporaryPath, () =>
      publishFile(disk, temporaryPath, finalPath, async (file) => {
        version = await receive((parts, offset) => file.write(parts, offset));
      }),
    );
    return version;
  } catch (error) {
    // The first error is the one to report, and the file may not even exist.
    await disk.removeFile(temporaryPath).catch(() => undefined);
    throw error;
  }
}

/** Passes a snapshot to `write`, checks its SHA-256, and returns its storage version. */
async function receiveVerified(
  parts: ReturnType<Client["snapshot"]>,
  write: WriteParts,
): Promise<string> {
  using progress = createBar("snapshot {bar} {percentage}% | {done} of {size}");
  const { checksum, bytes, version } = await receiveSnapshot(parts, write, (done, total) =>
    progress.show(done, total, { done: humanBytes(done), size: humanBytes(total) }),
  );
  if (checksum === "missing") throw saveFailure(`sha256 checksum not found [bytes: ${bytes}]`);
  if (checksum === "wrong") {
    throw saveFailure("the SHA-256 does not match the received data: run the command again");
  }
  return version;
}

/** Returns a failure with the exit code that etcdctl's `snapshot save` has for its errors. */
function saveFailure(sentence: string): CommandFailure {
  return new CommandFailure(ExitCode.interrupted, sentence);
}

/**
 * Reads the member's status. With `needsQuorum`, it also waits until the member has applied all
 * writes that its cluster has acknowledged. A member that is cut off still sends a snapshot, and
 * may even still name a leader, so only a linearizable read shows that.
 */
async function askMember(
  client: Client,
  endpoint: string,
  needsQuorum: boolean,
): Promise<MemberCondition> {
  const [status, list] = await Promise.allSettled([
    client.status(endpoint),
    // Unlike a read of keys, this also works during a CORRUPT alarm.
    needsQuorum ? client.memberList(true) : undefined,
  ]);
  const isDamaged =
    status.status === "fulfilled" && status.value.errors.includes(DAMAGED_DATABASE_ERROR);
  const staleReason = list.status === "rejected" ? describeError(list.reason) : undefined;
  return { isDamaged, staleReason };
}

function damagedSnapshotFailure(endpoint: string): CommandFailure {
  return new CommandFailure(
    ExitCode.error,
    `the snapshot may not restore, because ${endpoint} has met damage in its db. ` +
      "Keep the file, and save another one from another member. `walnut doctor --endpoints` prints the steps for a repair",
  );
}

function staleSnapshotFailure(endpoint: string, reason: string): CommandFailure {
  return new CommandFailure(
    ExitCode.error,
    `the snapshot may lack acknowledged writes, because ${endpoint} could not confirm its state with a quorum (${reason}). ` +
      "Save one from a voter that has a leader. To save a survivor of a lost quorum or a learner on purpose, add --allow-stale",
  );
}
