/** Decides which entries of the backup a member appends to its log. They are committed, so they count like those of a leader. */
import { equalBytes } from "../../../base/bytes.js";
import type { Entry } from "../../../base/proto/raft.js";
import type { Member } from "../../member/index.js";

export type CatchUp =
  /** The entries may be none. */
  | { readonly kind: "append"; readonly entries: readonly Entry[] }
  /** The log has another entry that may have been acknowledged. */
  | { readonly kind: "forked" }
  /** The entries do not reach back to the log. */
  | { readonly kind: "gap" };

/** @param finalIndex no entry of the log up to here may be replaced */
export function decideCatchUp(
  log: Pick<Member["log"], "maybeEntry">,
  finalIndex: number,
  entries: readonly Entry[],
): CatchUp {
  for (const [at, entry] of entries.entries()) {
    const own = log.maybeEntry(entry.index);
    if (own === undefined && entry.index <= finalIndex) continue;
    if (own?.term === entry.term) {
      if (own.data !== undefined && !equalBytes(own.data, entry.data)) return { kind: "forked" };
      continue;
    }
    if (entry.index <= finalIndex) return { kind: "forked" };
    return at === 0 && entry.index > finalIndex + 1 ? { kind: "gap" } : { kind: "append", entries: entries.slice(at) };
  }
  return { kind: "append", entries: [] };
}
