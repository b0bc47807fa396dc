/** Builds the `walnut undo` commands that revert exactly the writes of an import. */
import { isUtf8 } from "node:buffer";
import { commandLine, type Connection } from "../../../readers/cluster/command-lines.ts";
import type { WrittenRange } from "../written-revisions.ts";

/** What all undo commands of one import have in common. */
export interface UndoTemplate {
  readonly connection: Connection;
  /** The word `undo`, and the source of the old values if the command needs one. */
  readonly words: readonly string[];
  readonly urls: readonly string[];
  readonly moreFlags: Readonly<Record<string, string>>;
}

/**
 * Returns one command for each range, because a single command would also undo the revisions of
 * other clients in between. Each command reads the old values from the server, and only below the
 * range's prefix, so that the user needs no permission for unrelated keys.
 */
export function undoCommands(
  ranges: readonly WrittenRange[],
  { connection, words, urls, moreFlags }: UndoTemplate,
): string[] {
  return ranges.map(({ from, to, prefix }) => {
    const prefixText = argumentOf(prefix);
    const flags = {
      ...(from === to ? { revision: String(from) } : { from: `rev:${from}`, to: `rev:${to}` }),
      ...(prefixText === "" ? {} : { prefix: prefixText }),
      "delete-created": "",
      ...moreFlags,
    };
    return commandLine(connection, words, urls, { flags });
  });
}

/** Returns the longest beginning of a prefix that can be an argument: UTF-8 without a zero byte. */
function argumentOf(prefix: Uint8Array): string {
  let end = prefix.includes(0) ? prefix.indexOf(0) : prefix.length;
  while (!isUtf8(prefix.subarray(0, end))) end--;
  return Buffer.from(prefix.subarray(0, end)).toString();
}
