/**
 * Determines the memory limit of a server: the value of `--memory-limit`, or else the limit of the
 * process's control group. `host/memory/` fits the server into that limit.
 */
import { totalmem } from "node:os";
import { parseOnOff, parseSize } from "../../../base/input/typed-values.ts";
import { maybeRead, type ReadText } from "../../../base/platform/node/maybe-read.ts";
import { groupLimit } from "../../../base/platform/node/process/cgroup.ts";
import { mebibytes } from "../../../base/units.ts";
import type { MemoryLimit } from "../../../host/memory/guard.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import type { GivenFlags } from "../given-flags.ts";

/** Node alone takes this much memory. In a smaller limit, the user has probably left out the unit. */
const GIVEN_BYTES_MIN = mebibytes(64);

/**
 * Returns the memory limit, or undefined if there is none or the flag disables it.
 *
 * @throws ArgumentError
 */
export function memoryLimitOf(
  given: GivenFlags,
  read: ReadText = maybeRead,
): MemoryLimit | undefined {
  const text = given.get("memory-limit") ?? "";
  if (meansNoLimit(text)) return undefined;
  if (text !== "") return { bytes: parseLimit(text), source: "--memory-limit" };

  const limit = groupLimit(read, totalmem());
  return limit === undefined ? undefined : { bytes: limit.bytes, source: limit.file };
}

/**
 * Whether a value disables the limit: `off` and its synonyms, or a word of systemd or of control
 * groups. 0 does not, and is rejected later, because it could also be meant to select the default.
 */
function meansNoLimit(text: string): boolean {
  if (/^(none|unlimited|infinity|max)$/i.test(text.trim())) return true;
  return parseOnOff(text) === false && Number(text) !== 0;
}

function parseLimit(text: string): number {
  const bytes = parseSize(text);
  if (bytes !== undefined && bytes >= GIVEN_BYTES_MIN) return bytes;
  const problem = bytes === undefined ? "is not a size" : "is less than 64MiB";
  return rejectFlag(
    `--memory-limit: "${text}" ${problem}: give one such as 512MiB or 2GiB, a number of bytes, or off`,
  );
}
