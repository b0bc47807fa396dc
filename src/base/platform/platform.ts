/**
 * The boundary between Walnut's logic and the outside world.
 *
 * Pure modules, such as the WAL, the backend and the member, never use Node's I/O or timers
 * directly. They receive a disk, a clock, a source of random numbers and a log through their
 * constructors. In production these come from `platform/node`. The simulation in `sim/` passes
 * deterministic implementations with faults, and so runs the same code through crashes that it can
 * repeat from a seed.
 */
import type { Clock } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { Log } from "./log.ts";
import type { Random } from "./random.ts";

/** The interfaces through which pure modules do all I/O. */
export interface Platform {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Resolves a host name to its first address. Without this function, names are compared as text. */
  readonly resolveHost?: ((host: string) => Promise<string>) | undefined;
}
