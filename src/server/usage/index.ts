/** Who uses a member, and how its thread is shared among them. */
export { type Customer, FairQueue } from "./fair-queue.js";
export { keyText } from "./key-prefix.js";
export { hostOf, methodOf, RecentUsage, type Watching } from "./recent-usage.js";
export { USAGE_PATH, USAGE_SECONDS_MAX, type UsagePage } from "./report.js";
export { FieldCursor, findFirstKey, firstFieldIn, type KeyPlace, keyPlaceOf } from "./request-keys.js";
export { keysOfRange, keysOfRequest, type LoggedKeys, requestLine } from "./request-line.js";
export { Sampler } from "./sampler.js";
export { Usage } from "./usage-table.js";
