/** The command table's entry for `top`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import { parseUsageSeconds } from "../../../cli/command/flag-values.ts";
import { CONNECTION, endpointsFlag } from "../../../cli/command/shared-flags.ts";

export const TOP_ENTRY = {
  summary: "Show which clients load a running server",
  examples: ["walnut top --endpoints=http://127.0.0.1:2379 --cluster"],
  arguments: {},
  flags: {
    "--endpoints <urls>": endpointsFlag(
      "comma-separated URLs of the members to ask (default 127.0.0.1:2379)",
    ),
    "--cluster": "also ask all other members; each member counts only its own clients",
    "--seconds <number>": {
      help: "number of seconds over which the rates are averaged, 1 to 60",
      parse: parseUsageSeconds,
      default: 2,
    },
    "--json": "print one JSON object, and exit",
    ...CONNECTION,
  },
  load: async () => (await import("./top.ts")).showTop,
} as const satisfies Entry;
