/**
 * The interface through which a command in the style of etcdctl reaches its process: standard
 * streams, environment variables, signals, timers, child processes and DNS. Tests pass their own
 * implementation, and so run commands without starting a process.
 */
import { escapeLines } from "../../base/display/control-characters.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { withoutPasswords } from "../../config/environment/given-passwords.ts";
import { cleanEnvironment, type Environment } from "../../config/environment/environment.ts";
import { STOP_SIGNALS } from "../process/first-process.ts";
import { setEcho, standardInput } from "./hidden-input.ts";
import { mustWriteOutput, writeOutput, writeError, writePacedOutput } from "./output.ts";
import { standsInFor } from "../../config/environment/program-name.ts";
import {
  bytesFromRaw,
  escapeRawBytes,
  hasRawBytes,
  textFromRaw,
} from "../../config/environment/raw-text.ts";
import { type ChildFailure, startChild } from "./child-process.ts";

/** All I/O of a command, except for files and the connections of its client. */
export interface CommandIo {
  readonly env: Environment;
  /** Whether the program was started through a link named `etcdctl` or `etcdutl`. */
  readonly isNamedEtcdctl?: boolean;
  readonly stdin: () => AsyncIterable<Uint8Array>;
  /** Writes to standard output. For a terminal, control characters are escaped. */
  readonly out: (data: string | Uint8Array) => void;
  /**
   * Like `out`, but waits while the reader is slow, so that a long output does not pile up in
   * memory.
   */
  readonly outPaced: (data: Uint8Array) => Promise<void>;
  /**
   * Writes the bytes of a file to standard output, at the pace of its reader, and rejects if that
   * fails. The field is undefined if standard output is a terminal.
   */
  readonly outBinary?: ((bytes: Uint8Array) => Promise<void>) | undefined;
  /** Writes to standard error, with passwords masked and control characters escaped. */
  readonly err: (text: string) => void;
  /** Turns the terminal's echo on or off, so that a password is not shown while it is typed. */
  readonly setEcho: (isShown: boolean) => void;
  /** Returns the original bytes of an argument, which need not be UTF-8. */
  readonly argumentBytes: (argument: string) => Uint8Array;
  /**
   * Runs a program without standard input, and with additional environment variables. Resolves to
   * undefined if the program has succeeded.
   */
  readonly run: (
    words: readonly string[],
    env: Readonly<Record<string, string>>,
  ) => Promise<ChildFailure | undefined>;
  /**
   * Makes SIGINT and SIGTERM call the listener instead of ending the process. Returns a function
   * that removes the listener.
   */
  readonly onInterrupt: (listener: () => void) => () => void;
  /** Calls a function at an interval. Returns a function that stops the calls. */
  readonly every: (intervalMs: number, call: () => void) => () => void;
  /** Reads a monotonic clock, in milliseconds. */
  readonly now: () => number;
  /** Resolves to the SRV records of a name, or to Go's error message if the lookup fails. */
  readonly resolveSrv: (name: string) => Promise<readonly SrvRecord[] | string>;
}

/** A DNS SRV record, which names the host and port of one server of a service. */
export interface SrvRecord {
  readonly target: string;
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
}

/** Returns the `CommandIo` of the real process. */
export function processIo(): CommandIo {
  return {
    env: cleanEnvironment(),
    isNamedEtcdctl: standsInFor() === "client",
    stdin: standardInput,
    out: (data) => {
      writeOutput(process.stdout.isTTY ? escapeForTerminal(data) : restoreRawBytes(data));
    },
    outPaced: (data) => writePacedOutput(process.stdout.isTTY ? escapeForTerminal(data) : data),
    outBinary: process.stdout.isTTY ? undefined : mustWriteOutput,
    setEcho,
    err: writeMessage,
    argumentBytes: bytesFromRaw,
    run: (words, env) => startChild(words, env, "ignore").outcome,
    onInterrupt,
    every,
    now: () => performance.now(),
    resolveSrv,
  };
}

/** Returns a copy of `io` whose `out` writes to standard error. It is meant for password prompts. */
export function promptingOnStderr(io: CommandIo): CommandIo {
  return { ...io, out: (prompt) => io.err(String(prompt)) };
}

/** Reads a stream to its end. */
export async function readAll(input: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks = await Array.fromAsync(input);
  return new Uint8Array(Buffer.concat(chunks));
}

/**
 * Yields the lines of a stream as raw texts (`raw-text.ts`). Like etcdctl, it ignores a last line
 * that has no line break.
 */
export async function* rawLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  // A character may be split between two chunks. So the bytes are kept as Latin-1, which has one
  // character for each byte, until their line is complete.
  let incompleteLine = "";
  for await (const chunk of input) {
    const lines = (incompleteLine + latin1FromBytes(chunk)).split("\n");
    incompleteLine = lines.pop()!;
    for (const line of lines) yield textFromRaw(bytesFromLatin1(line));
  }
}

function writeMessage(message: string): void {
  const text = withoutPasswords(message);
  writeError(process.stderr.isTTY ? escapeForTerminal(text) : restoreRawBytes(escapeLines(text)));
}

function onInterrupt(listener: () => void): () => void {
  for (const signal of STOP_SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, listener);
  };
}

function every(intervalMs: number, call: () => void): () => void {
  const timer = setInterval(call, intervalMs);
  return () => clearInterval(timer);
}

async function resolveSrv(name: string): Promise<readonly SrvRecord[] | string> {
  // These modules are loaded only now, because few commands need them.
  const [{ getServers }, { lookUpSrv }] = await Promise.all([
    import("node:dns/promises"),
    import("../../base/platform/node/dns/srv-lookup.ts"),
  ]);

  try {
    const records = await lookUpSrv(name);
    return records.map(({ name: target, ...record }) => ({ target, ...record }));
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    const reason = code === "ENOTFOUND" || code === "ENODATA" ? "no such host" : code;
    const [nameServer = ""] = getServers();
    const address = /:\d+$/.test(nameServer) ? nameServer : `${nameServer}:53`;
    return `lookup ${name} on ${address}: ${reason}`;
  }
}

/** Converts a text that repeats an argument with raw bytes back into the original bytes. */
function restoreRawBytes(data: string | Uint8Array): string | Uint8Array {
  return typeof data === "string" && hasRawBytes(data) ? bytesFromRaw(data) : data;
}

/**
 * Escapes control characters, and bytes that are not UTF-8. Some terminals take such bytes for C1
 * control codes.
 */
function escapeForTerminal(data: string | Uint8Array): string {
  const text = typeof data === "string" ? data : textFromRaw(data);
  return escapeRawBytes(escapeLines(text));
}
