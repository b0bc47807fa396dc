/** The exports of `walnut/platform/node`: the interfaces for all I/O, implemented with Node. */
export { NodeClock } from "./clock.js";
export { NodeDisk } from "./disk.js";
export type { LineSink } from "./line-sink.js";
export { LineWriter, nodeLog, NodeLog, type LogOptions } from "./log.js";
export type { LogRotation } from "./rotating-file.js";
export { openFilesMax } from "./open-files.js";
export { NodeRandom } from "./random.js";
export { nodePlatform, type NodePlatformOptions } from "./node-platform.js";
