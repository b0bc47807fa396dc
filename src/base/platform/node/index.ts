/** The five interfaces, implemented with Node. */
import type { Platform } from "../index.js";
import { NodeClock } from "./clock.js";
import { NodeDisk, UnsyncedDisk } from "./disk.js";
import { nodeLog, type LogOptions, type NodeLog } from "./log.js";
import { NodeNetwork } from "./network.js";
import { NodeRandom } from "./random.js";

export { NodeClock } from "./clock.js";
export { NodeDisk } from "./disk.js";
export type { LineSink } from "./line-sink.js";
export { LineWriter, nodeLog, NodeLog, type LogOptions } from "./log.js";
export type { LogRotation } from "./rotating-file.js";
export { NodeNetwork } from "./network.js";
export { openFilesMax } from "./open-files.js";
export { NodeRandom } from "./random.js";
// oxlint-disable-next-line typescript/no-deprecated -- a released export
export { lowerRuntimeThreads } from "./runtime-threads.js";

/** Options of `nodePlatform`. */
export interface NodePlatformOptions {
  /** Never syncs: written data survives the end of the process, but not a power failure. */
  readonly unsafeNoFsync?: boolean | undefined;
  /** Output of the log. To use your own log, pass it as `Platform["log"]` instead. */
  readonly log?: LogOptions | undefined;
}

/** The real environment. */
export function nodePlatform(options: NodePlatformOptions = {}): Platform & { readonly log: NodeLog } {
  return {
    disk: options.unsafeNoFsync === true ? new UnsyncedDisk() : new NodeDisk(),
    clock: new NodeClock(),
    random: new NodeRandom(),
    network: new NodeNetwork(),
    log: nodeLog(options.log),
  };
}

/**
 * Has no effect: the fast checksum is part of Walnut and needs no installation.
 *
 * @deprecated for programs that called it before version 0.2
 */
export function installFastChecksum(): boolean {
  return true;
}
