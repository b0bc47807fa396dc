/** Finds what a command reads, and dumps a log. Nothing here writes. */
export * from "./source-parts.js";
export * from "./source.js";
export { DUMP_HEADING, dumpWal } from "./wal-dump.js";
