/**
 * Formats lease IDs. An ID is a signed 64-bit integer, which can only be negative if a client has
 * chosen it.
 */
import { hexText } from "../binary/text.ts";

/**
 * Formats the 64 bits of an ID as 16 hexadecimal digits, for log messages and for the tools that
 * read a WAL.
 */
export function leaseText(id: bigint): string {
  return hexText(BigInt.asUintN(64, id), 16);
}

/**
 * Formats an ID as etcdctl prints and parses it (Go's `%016x`). A negative ID has a minus sign,
 * which counts as one of the 16 characters.
 */
export function signedLeaseText(id: bigint): string {
  return id < 0n ? `-${hexText(-id, 15)}` : hexText(id, 16);
}
