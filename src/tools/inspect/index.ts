/** Finds what a command reads, and dumps a log. Nothing here writes. */
export { describeEntryRequest, entryRequestJson } from "./describe-request.js";
export { oldestReadable } from "./oldest-readable.js";
export * from "./source-parts.js";
export * from "./source.js";
export { DUMP_HEADING, dumpWal, type DumpOptions } from "./wal-dump.js";
