/** Helpers for members of any version. */
import type { ServerBinary } from "../../support/binaries.ts";

/**
 * The program with a log so short that a member needs a snapshot when it has missed twice this
 * number of entries.
 */
export function withShortLog(binary: ServerBinary, entries: number): ServerBinary {
  const prefix = binary.name.startsWith("etcd-3.7") ? "" : "experimental-";
  const flags = [`--snapshot-count=${entries}`, `--${prefix}snapshot-catchup-entries=${entries}`];
  return { ...binary, command: [...binary.command, ...flags] };
}
