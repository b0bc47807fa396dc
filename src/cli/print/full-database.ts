/**
 * The advice that `walnut undo` gives if its writes fail because the database is full.
 *
 * The usual advice is to compact the history. But that is where `undo` finds the old values, so a
 * compaction must end before the first revision to undo.
 */
import { RpcError } from "../../client/errors.ts";
import { withRewrittenAdvice } from "../io/failure.ts";

/**
 * Replaces the advice of an error about the alarm NOSPACE. Any other error is returned as it is.
 *
 * @param firstRevision the first revision to undo, or undefined if it is not known
 */
export function withHistoryKept(error: unknown, firstRevision: number | undefined): unknown {
  const isFull = error instanceof RpcError && error.text.endsWith("database space exceeded");
  if (!isFull) return error;

  const compaction =
    firstRevision === undefined
      ? "Do not compact, because `undo` needs the history. Run"
      : `\`undo\` needs the history from revision ${firstRevision - 1} on, so compact no further: \`walnut compaction ${firstRevision - 1}\`,`;
  return withRewrittenAdvice(
    error,
    () =>
      `a write may have been applied nevertheless. ${compaction} \`walnut defrag\`, then \`walnut alarm disarm\`. ` +
      "If that frees too little, increase the member's --quota-backend-bytes",
  );
}
