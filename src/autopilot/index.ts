/** Autopilot: a member that does by itself what a careful operator would do (docs/operate/autopilot.md). */
export { Autopilot } from "./autopilot.js";
export { AutopilotError } from "./errors.js";
export { AUTOPILOT_METRICS, Journal, type JournalContent, type JournalRow } from "./journal.js";
export type { Ports } from "./run.js";
export { AUTOPILOT_PARTS, LEADER_PRIORITY_DEFAULT, type AutopilotPart, type AutopilotSettings } from "./settings.js";
export type { Choice, Order, OrderKind, Promised } from "./orders/order.js";
export { giveOrder } from "./orders/order-files.js";
export { planOrder, type PlannedOrder } from "./orders/plan-order.js";
export {
  awaitDataDir,
  awaitReceiver,
  deliverRestore,
  PREPARING,
  receiverNoticePath,
} from "./restore/restore-receiver.js";
