/**
 * Reads a dialed connection with Node's option `onread`, which bypasses Node's streams. For a small
 * message, those streams cost more than decoding it does, and under TLS they allocate 64 KiB.
 *
 * The socket still emits `data`. But it buffers nothing, so a listener that is added late misses
 * what has arrived before.
 */
import type { OnReadOpts, Socket } from "node:net";
import { IS_NODE } from "../../../base/platform/node/runtime.ts";
import { kibibytes } from "../../../base/units.ts";

/**
 * The scratch buffer into which Node reads. All connections can share it, because the bytes of each
 * read are copied out before the next read.
 */
const READ_BUFFER = new Uint8Array(kibibytes(64));

/**
 * Small reads, such as acknowledgements and heartbeats, are copied into a shared slab, which saves
 * an allocation for each. The slab is small, because one entry in raft's log keeps all of it
 * alive.
 */
const SLAB_BYTES = kibibytes(1);
const SMALL_READ_BYTES_MAX = 96;

let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsedBytes = 0;

/**
 * Opens a socket that is read directly. On other runtimes than Node, it is an ordinary socket.
 *
 * @param open must pass its options on to `connect` of `node:net` or `node:tls`
 */
export function withDirectReads(
  open: (options: { readonly onread?: OnReadOpts }) => Socket,
): Socket {
  const callback = (length: number): true => {
    socket.emit("data", copyOfRead(length));
    return true;
  };
  const socket = open(IS_NODE ? { onread: { buffer: READ_BUFFER, callback } } : {});
  return socket;
}

/** Returns a copy of the bytes that Node has just read. */
function copyOfRead(length: number): Uint8Array {
  if (length > SMALL_READ_BYTES_MAX) return READ_BUFFER.slice(0, length);

  if (slabUsedBytes + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsedBytes = 0;
  }
  const copy = new Uint8Array(slab, slabUsedBytes, length);
  slabUsedBytes += length;
  for (let at = 0; at < length; at++) copy[at] = READ_BUFFER[at]!;
  return copy;
}
