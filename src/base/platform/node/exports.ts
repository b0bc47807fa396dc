/** The exports of `walnut/platform/node`: the interfaces for all I/O, implemented with Node. */
export { NodeClock } from "./clock.ts";
export { NodeDisk } from "./disk.ts";
export type { LineSink } from "./logging/line-sink.ts";
export { LineWriter, nodeLog, NodeLog, type LogOptions } from "./log.ts";
export type { LogRotation } from "./logging/rotating-file.ts";
export { openFilesMax } from "./process/open-files.ts";
export { NodeRandom } from "./random.ts";
export { nodePlatform, type NodePlatformOptions } from "./node-platform.ts";
