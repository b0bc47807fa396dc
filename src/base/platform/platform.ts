/** The five interfaces for all I/O. Modules get them through their constructors; only `platform/node` and `sim/` create them. */
import type { Clock } from "./clock.js";
import type { Disk } from "./disk.js";
import type { Log } from "./log.js";
import type { Network } from "./network.js";
import type { Random } from "./random.js";

/** The five interfaces together. */
export interface Platform {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly log: Log;
}
