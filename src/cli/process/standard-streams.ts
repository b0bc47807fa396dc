/**
 * Replaces `process.stdin`, `process.stdout` and `process.stderr` where they are pipes or sockets.
 *
 * Node's own streams switch such a descriptor to non-blocking mode. That mode is shared with the
 * other programs of a script that have inherited the descriptor, and they then lose output. The
 * streams in this file leave the mode alone, and poll a `SharedDescriptor` instead.
 *
 * Node switches the mode at the first access to a stream, even if Node itself makes that access. So
 * avoiding Node's streams is not enough: the properties of `process` are replaced.
 */
import { Readable, Writable } from "node:stream";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { IS_NODE } from "../../base/platform/node/runtime.ts";
import {
  maybeSharedDescriptor,
  type SharedDescriptor,
} from "../../base/platform/node/shared-descriptor.ts";

/** The properties of `process`, in the order of their descriptors. */
const STREAM_NAMES = ["stdin", "stdout", "stderr"] as const;

const READ_BYTES = 64 * 1024;

/**
 * How long the first poll blocks the thread. A busy program at the other end of the pipe is ready
 * again within this time, and waiting for it with a timer would slow the pipeline down.
 */
const BLOCKING_WAIT_MS = 2;

/** The interval between later polls grows from 1 ms up to this limit. */
const POLL_INTERVAL_MS_MAX = 20;

/**
 * Replaces the three streams. Call it before any of them is used. Like Node's own streams, each is
 * created at its first use.
 */
export function keepModesOfStandardStreams(): void {
  if (!IS_NODE) return;
  for (const [fd, name] of STREAM_NAMES.entries()) {
    const nodeProperty = Object.getOwnPropertyDescriptor(process, name)!;
    let stream: unknown;
    Object.defineProperty(process, name, {
      get: () => {
        stream ??= maybeSharedStream(fd) ?? nodeProperty.get!.call(process);
        return stream;
      },
    });
  }
}

/** Returns a stream that keeps the descriptor's mode, or undefined if Node's stream is to be used. */
function maybeSharedStream(fd: number): Readable | Writable | undefined {
  const descriptor = maybeSharedDescriptor(fd);
  if (descriptor === undefined) return undefined;
  const stream = fd === 0 ? createInput(descriptor) : createOutput(descriptor);
  return Object.assign(stream, { fd });
}

function createInput(descriptor: SharedDescriptor): Readable {
  const scratchBuffer = Buffer.allocUnsafe(READ_BYTES);

  const pushChunk = async (stream: Readable): Promise<void> => {
    while (!stream.destroyed) {
      const byteCount = descriptor.maybeRead(scratchBuffer);
      if (byteCount !== undefined) {
        const isEnd = byteCount === 0;
        stream.push(isEnd ? null : Buffer.from(scratchBuffer.subarray(0, byteCount)));
        return;
      }
      await waitUntilReady(descriptor, "read", stream);
    }
  };

  return new Readable({
    read() {
      // Read in the next event loop iteration. Otherwise an endless input would starve timers and
      // signals.
      nextIteration(this)
        .then(pushChunk)
        .catch((error: unknown) => this.destroy(error as Error));
    },
  });
}

/**
 * Creates a stream that writes synchronously as long as the pipe has free space. So standard output
 * and standard error keep their order, and an exit loses nothing that fits into the pipe.
 */
function createOutput(descriptor: SharedDescriptor): Writable {
  const writeAll = async (
    stream: Writable,
    bytes: Uint8Array,
    done: (error?: Error) => void,
  ): Promise<void> => {
    try {
      let unwritten = writeWhatFits(descriptor, bytes);
      while (unwritten.length > 0) {
        await waitUntilReady(descriptor, "write", stream);
        unwritten = writeWhatFits(descriptor, unwritten);
      }
    } catch (error) {
      done(error as Error);
      return;
    }
    done();
  };

  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      void writeAll(this, chunk, done);
    },
  });
}

/** Writes until the pipe is full, and returns the bytes that are left. */
function writeWhatFits(descriptor: SharedDescriptor, bytes: Uint8Array): Uint8Array {
  let unwritten = bytes;
  while (unwritten.length > 0) {
    const byteCount = descriptor.write(unwritten);
    if (byteCount === 0) break;
    unwritten = unwritten.subarray(byteCount);
  }
  return unwritten;
}

/**
 * Resolves when the call would make progress, or when the stream is destroyed. It has to poll:
 * Node's event loop watches only non-blocking descriptors, and a thread that waits for the
 * descriptor would hold up the exit.
 */
async function waitUntilReady(
  descriptor: SharedDescriptor,
  call: "read" | "write",
  stream: Readable | Writable,
): Promise<void> {
  await nextIteration();
  if (descriptor.isReady(call, BLOCKING_WAIT_MS)) return;

  let intervalMs = 1;
  while (!stream.destroyed && !descriptor.isReady(call)) {
    await sleep(intervalMs);
    intervalMs = Math.min(intervalMs + 1, POLL_INTERVAL_MS_MAX);
  }
}
