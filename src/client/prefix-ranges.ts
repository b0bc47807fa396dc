/** The helpers for key ranges that the client offers. */
export { EVERYTHING_FROM, prefixEnd, prefixRange } from "../base/key-ranges.js";
