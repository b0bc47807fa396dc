/** One member: starting it, its options, and the calls it serves. */
export * from "./contract.js";
export * from "./errors.js";
export * from "./metrics.js";
export * from "./options.js";
export type * from "./services.js";
export * from "./setting-file.js";
export type * from "./watches/watch-contract.js";
export type * from "../../storage/membership/peer-transport.js";
export type { FollowerState } from "./cluster/steering.js";
export type { MeasuredHistory, Space } from "./maintenance/space.js";
export { EventLog, limited as limitedEventText } from "./incidents/event-log.js";
export type { Recording } from "./incidents/recorder.js";
export type { QuotaGuard } from "./tables/quota.js";
export { Member, type MemberDependencies, type MemberHooks, type MemberObservation } from "./member.js";
export type { BootProgress, Identity } from "./start/booted.js";
export { makeFolderWithParents } from "./start/steps/folders.js";
