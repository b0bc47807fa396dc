/** Returns memory to the system when a server has come to rest. By themselves, V8 and the C library keep what the last load has needed. */
import type { Clock } from "../../../base/platform/index.js";
import { mebibytes } from "../../../base/units.js";

const CHECK_MS = 2_500;
/** The share of a processor below which a server is at rest. Heartbeats and probes stay below it. */
const REST_SHARE = 0.05;
const GROWTH_BYTES_MIN = mebibytes(16);
/** The collection blocks the event loop for some tens of milliseconds. */
const PAUSE_MS = 30_000;

export interface RestDependencies {
  readonly clock: Pick<Clock, "now" | "every">;
  /** Of the whole process, since its start. */
  cpuMs(): number;
  anonymousBytes(): number;
  shrink(): void;
}

/** Watches until the process ends. */
export function shrinkAtRest(d: RestDependencies): void {
  let cpuMsBefore = d.cpuMs();
  let last = { at: -Infinity, bytes: 0 };
  d.clock.every(CHECK_MS, () => {
    const isAtRest = d.cpuMs() - cpuMsBefore < REST_SHARE * CHECK_MS;
    if (isAtRest && d.clock.now() - last.at >= PAUSE_MS && d.anonymousBytes() >= last.bytes + GROWTH_BYTES_MIN) {
      d.shrink();
      last = { at: d.clock.now(), bytes: d.anonymousBytes() };
    }
    cpuMsBefore = d.cpuMs();
  });
}
