/** The memory limit of a server: that of `--memory-limit`, or of its control group. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { mebibytes } from "../../../base/units.js";
import { ArgumentError, type GivenFlags } from "../arguments.js";
import { groupLimit } from "./cgroup.js";

export interface MemoryLimit {
  readonly bytes: number;
  /** The flag or the file that sets it. */
  readonly source: string;
}

/** `M` and `G` alone are missing: they are powers of 1000 for Kubernetes, and of 1024 for systemd and Docker. */
const UNITS: Readonly<Record<string, number>> = {
  "": 1,
  MB: 1e6,
  GB: 1e9,
  Mi: 2 ** 20,
  MiB: 2 ** 20,
  Gi: 2 ** 30,
  GiB: 2 ** 30,
};
/** Node alone takes this much, so the unit was probably forgotten. */
const GIVEN_BYTES_MIN = mebibytes(64);

/** Undefined if there is none. @throws ArgumentError */
export function memoryLimitOf(given: GivenFlags): MemoryLimit | undefined {
  const text = given.get("memory-limit") ?? "";
  if (text === "off") return undefined;
  if (text !== "") return { bytes: parseLimit(text), source: "--memory-limit" };
  const found = groupLimit(maybeRead, totalmem());
  return found && { bytes: found.bytes, source: found.file };
}

function parseLimit(text: string): number {
  const [, count, unit = ""] = /^(\d+(?:\.\d+)?)([MG]i?B?)?$/.exec(text) ?? [];
  const bytes = Math.floor(Number(count) * (UNITS[unit] ?? Number.NaN));
  if (Number.isSafeInteger(bytes) && bytes >= GIVEN_BYTES_MIN) return bytes;
  const fault = bytes < GIVEN_BYTES_MIN ? "is less than 64MiB" : "is not a size";
  const detail = `--memory-limit: "${text}" ${fault}: give one such as 512MiB or 2GiB, a number of bytes, or off`;
  throw new ArgumentError("FLAG_INVALID", detail);
}

/** Other systems have no such files, and the top group has no limit. */
function maybeRead(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
