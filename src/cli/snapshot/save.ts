/** `snapshot save`: copies a member's database file, and verifies its SHA-256 before the file gets its name. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { Client } from "../../client/index.js";
import { NodeDisk } from "../../base/platform/node/disk.js";
import { publishFile } from "../../base/platform/publish.js";
import type { CommandIo } from "../command-line/command-io.js";
import { CommandFailure, ExitCode, localPath } from "../command-line/failure.js";
import { humanBytes } from "../command-line/go-text.js";
import { startProgress } from "../print/progress.js";

/** The path that stands for standard output. */
export const STANDARD_OUTPUT = "-";

const SHA256_BYTES = 32;

/** Bytes that are gathered before they are written. */
const WRITE_BYTES = 1024 * 1024;

/**
 * Saves a snapshot to `path`: the database file, followed by its SHA-256, as etcdutl expects it. The file gets its name only when it is complete.
 *
 * @returns the storage version of the snapshot; empty from a member of 3.5
 * @throws CommandFailure where the checksum is missing or does not match
 */
export async function saveSnapshot(
  client: Client,
  endpoint: string,
  path: string,
  timeoutMs: number | undefined,
  io: CommandIo,
): Promise<string> {
  const receive = (write: Write): Promise<string> => copyVerified(client.snapshot(endpoint, timeoutMs), write, io);
  try {
    return await (path === STANDARD_OUTPUT ? receive(outputOf(io)) : saveToFile(path, receive));
  } catch (error) {
    if (error instanceof CommandFailure) throw error;
    throw new CommandFailure(ExitCode.interrupted, error instanceof Error ? error.message : String(error), {
      cause: error,
    });
  }
}

type Write = (parts: Uint8Array[], offset: number) => Promise<void>;

function outputOf({ outBinary }: CommandIo): Write {
  if (outBinary !== undefined) return (parts) => outBinary(Buffer.concat(parts));
  throw new CommandFailure(
    ExitCode.badArguments,
    "standard output is a terminal, which would damage the snapshot: redirect it to a file, and run kubectl exec or docker exec without -t",
  );
}

async function saveToFile(path: string, receive: (write: Write) => Promise<string>): Promise<string> {
  const final = resolve(localPath("<filename>", path));
  const temporary = `${final}.part`;
  const disk = new NodeDisk();
  let version = "";
  try {
    await publishFile(disk, temporary, final, async (file) => {
      version = await receive((parts, offset) => file.write(parts, offset));
    });
    return version;
  } catch (error) {
    await disk.removeFile(temporary).catch(() => undefined);
    throw error;
  }
}

/** @returns the storage version */
async function copyVerified(parts: ReturnType<Client["snapshot"]>, write: Write, io: CommandIo): Promise<string> {
  let version: string | undefined;
  const progress = startProgress(io, "snapshot {bar} {percentage}% | {done} of {size}");
  try {
    const hash = createHash("sha256");
    let written = 0;
    let gathered: Uint8Array[] = [];
    let gatheredBytes = 0;
    let digest: Uint8Array | undefined;
    const flush = async (): Promise<void> => {
      await write(gathered, written);
      written += gatheredBytes;
      gathered = [];
      gatheredBytes = 0;
    };
    for await (const part of parts) {
      const { blob, remainingBytes } = part;
      version ??= part.version;
      // Both the last part of the file and the checksum have no remaining bytes. The checksum is the last message.
      if (digest !== undefined) hash.update(digest);
      digest = undefined;
      if (remainingBytes === 0 && blob.length === SHA256_BYTES) digest = blob;
      else hash.update(blob);
      gathered.push(blob);
      gatheredBytes += blob.length;
      if (gatheredBytes >= WRITE_BYTES) await flush();
      const done = written + gatheredBytes;
      const total = done + remainingBytes;
      progress.update(done, total, { done: humanBytes(done), size: humanBytes(total) });
    }
    await flush();
    if (digest === undefined) throw interrupted(`sha256 checksum not found [bytes: ${written}]`);
    if (!hash.digest().equals(digest))
      throw interrupted("the SHA-256 does not match the received data: run the command again");
    return version ?? "";
  } finally {
    progress.stop();
  }
}

function interrupted(sentence: string): CommandFailure {
  return new CommandFailure(ExitCode.interrupted, sentence);
}
