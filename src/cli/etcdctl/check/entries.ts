/** The command table's entries for `check perf` and `check datascale`, with flags and help. */
import type { Command, Flags } from "../../command/command.ts";

/** The flag that selects the size of a load test. */
const LOAD = {
  "--load <load>": {
    help: "size of the load: s (small), m (medium), l (large) or xl (xLarge)",
    default: "s",
    suggestions: ["s", "m", "l", "xl"],
  },
} satisfies Flags;

/** The flags that say how a load test cleans up after itself. */
const LOAD_CLEAN_UP = {
  "--auto-compact": "compact the history after the keys are deleted",
  "--auto-defrag": "defragment the endpoints at the end",
} satisfies Flags;

export const CHECK_PERF_ENTRY = {
  summary: "Write for a minute and check throughput and latency",
  examples: ["walnut check perf", "walnut check perf --load=m --auto-compact --auto-defrag"],
  usage: "[options]",
  flags: {
    ...LOAD,
    "--prefix <prefix>": {
      help: "prefix of the keys that are written; no key may have it yet",
      default: "/etcdctl-check-perf/",
    },
    ...LOAD_CLEAN_UP,
  },
  load: async () => (await import("./perf.ts")).checkPerf,
} as const satisfies Command;

export const CHECK_DATASCALE_ENTRY = {
  summary: "Write keys and measure the memory that they take on the first endpoint",
  examples: ["walnut check datascale --load=s --auto-compact"],
  usage: "[options]",
  flags: {
    ...LOAD,
    "--prefix <prefix>": {
      help: "prefix of the keys that are written; no key may have it yet",
      default: "/etcdctl-check-datascale/",
    },
    ...LOAD_CLEAN_UP,
  },
  load: async () => (await import("./datascale.ts")).checkDatascale,
} as const satisfies Command;
