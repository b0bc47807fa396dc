/**
 * Writes to standard output, and handles its failures. The reader of a pipe may exit (`| head`), or
 * the disk may be full.
 *
 * - If the reader has exited, a command ends silently by SIGPIPE, like etcdctl and any other
 *   program in a pipeline.
 * - Any other failure is reported once on standard error, and later output is dropped.
 * - A server ignores both kinds of failure.
 *
 * This file also keeps the output apart from a progress bar on the same terminal.
 */
import { once } from "node:events";
import { fstatSync, writeSync } from "node:fs";
import { removeTemporaryFiles } from "../process/temporary-directories.ts";

const STDOUT = 1;

/** What a failed write leads to: the exit code that replaces 0, or nothing at all. */
let failurePolicy: { readonly exitCode: number } | "ignore" = "ignore";
let hasWriteFailed = false;

/** The cached result of `isOutputFile`. */
let isFile: boolean | undefined;

/** Erases the progress bar, if a command has drawn one. */
let eraseProgressBar: (() => void) | undefined;

/** Whether output has gone to another program, which may print it on the terminal at any time. */
let hasPipedOutput = false;

/**
 * Registers a progress bar, and returns whether it may be drawn.
 *
 * Redrawing the bar would erase any text that has appeared meanwhile, so `erase` is called before
 * each output. That cannot protect what the reader of a pipe prints. So no bar is allowed once a
 * pipe has received output.
 */
export function claimTerminal(erase: () => void): boolean {
  eraseProgressBar?.();
  eraseProgressBar = erase;
  return !hasPipedOutput;
}

/** Writes to standard error, after erasing the progress bar. */
export function writeError(data: string | Uint8Array): void {
  eraseProgressBar?.();
  process.stderr.write(data);
}

/** Selects the policy of a server: failures of standard output and standard error are ignored. */
export function ignoreOutputFailures(): void {
  failurePolicy = "ignore";
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
}

/**
 * Selects the policy of a command: a failure of standard output ends it, or is reported.
 *
 * @param exitCode the exit code if the command succeeds but cannot write its output. etcdctl's
 *   commands exit with 0, because their request was carried out.
 */
export function endOnOutputFailure(exitCode: number): void {
  failurePolicy = { exitCode };
  process.stdout.on("error", onWriteFailure);
  // A failure of standard error must not end the command. Otherwise `lock` would leave its job
  // running without the lock, only because nobody reads its remarks.
  process.stderr.on("error", () => undefined);
}

/** Whether standard output is a regular file, so that none of it appears on the terminal. */
export function isOutputFile(): boolean {
  isFile ??= fstatSync(STDOUT).isFile();
  return isFile;
}

/** Writes to standard output. Returns false if the caller should wait for the `drain` event. */
export function writeOutput(data: string | Uint8Array): boolean {
  if (hasWriteFailed) return true;

  if (!isOutputFile()) {
    eraseProgressBar?.();
    hasPipedOutput ||= !process.stdout.isTTY && !fstatSync(STDOUT).isCharacterDevice();
    return process.stdout.write(data);
  }

  const bytes = typeof data === "string" ? Buffer.from(data) : data;
  try {
    writeToFile(bytes);
  } catch (error) {
    onWriteFailure(error as NodeJS.ErrnoException);
  }
  return true;
}

/** Writes to standard output, and waits while its reader is slow. It never rejects. */
export async function writePacedOutput(data: string | Uint8Array): Promise<void> {
  const canContinue = writeOutput(data);
  if (canContinue) return;
  // A failure ends the wait, too. `onWriteFailure` reports it.
  await once(process.stdout, "drain").catch(() => undefined);
}

/**
 * Writes to standard output, for a command whose output is its whole result. Resolves when the
 * system has taken the bytes, and rejects if they are lost.
 */
export async function mustWriteOutput(bytes: Uint8Array): Promise<void> {
  if (isOutputFile()) return writeToFile(bytes);
  await new Promise<void>((resolve, reject) => {
    process.stdout.write(bytes, (error) => {
      if (error) reject(error);
      else resolve();
    });
  });
}

/** Whether a write has failed. A command that only prints can then stop. */
export function isOutputLost(): boolean {
  return hasWriteFailed;
}

/**
 * Writes all bytes, or throws. `process.stdout` would take a partial write to a full disk for a
 * complete write.
 */
function writeToFile(bytes: Uint8Array): void {
  let offset = 0;
  while (offset < bytes.length) offset += writeSync(STDOUT, bytes, offset);
}

function onWriteFailure({ code, message }: NodeJS.ErrnoException): void {
  if (failurePolicy === "ignore" || hasWriteFailed) return;
  hasWriteFailed = true;
  if (code === "EPIPE") endByBrokenPipe();

  writeError(
    `walnut: standard output cannot be written (${code ?? message}): the output is incomplete\n`,
  );
  const { exitCode } = failurePolicy;
  process.once("exit", (commandExitCode) => {
    if (commandExitCode === 0) process.exitCode = exitCode;
  });
}

/** Ends the process by SIGPIPE. On Windows, which has no such signal, it exits with 1. */
function endByBrokenPipe(): never {
  if (process.platform === "win32") process.exit(1);
  removeTemporaryFiles();

  // Node ignores SIGPIPE. Adding and removing a listener restores the default action.
  const listener = (): void => undefined;
  process.on("SIGPIPE", listener);
  process.off("SIGPIPE", listener);
  process.kill(process.pid, "SIGPIPE");
  process.exit(1);
}
