/** The commands that undo a request, and the one for a single version of a key. No I/O. */
import { isUtf8 } from "node:buffer";
import { hasControls } from "../../base/display/control-characters.ts";
import { commandLine, type Connection, LONG_COMMAND } from "../doctor/cluster/command-lines.ts";
import type { KeyVersion } from "../history/key-version.ts";
import type { FilesLocation } from "./dependencies.ts";
import type { CommandsView } from "./views.ts";

/** The connection of a source that was opened without flags or variables for one. */
export const NO_CONNECTION: Connection = { flags: {}, variables: [] };

/** Where `walnut undo` reads the old values, and whether it writes them. */
export interface UndoSource {
  /** @param flags name the request and the key, by their names without dashes */
  commands(flags: Readonly<Record<string, string>>, name: string): string[];
  readonly writes: boolean;
}

/** Without `--endpoints` the command only lists, and prints the one that writes. */
export function undoOfFiles({
  path,
  name,
  walDir,
  connection,
  backupFlags,
}: FilesLocation): UndoSource {
  const sourceFlags = { ...(walDir === undefined ? {} : { "wal-dir": walDir }), ...backupFlags };
  return {
    writes: false,
    commands: (flags) => [
      commandLine(connection ?? NO_CONNECTION, ["undo", name ?? path], [], {
        flags: { ...sourceFlags, ...flags },
      }),
    ],
  };
}

/** `undo` reads files, so a snapshot comes first. */
export function undoOfServer(connection: Connection, endpoint: string): UndoSource {
  return {
    writes: true,
    commands: (flags, name) => [
      commandLine(connection, ["snapshot", "save", `${name}.db`], [endpoint], LONG_COMMAND),
      commandLine(connection, ["undo", `${name}.db`], [endpoint], { flags }),
    ],
  };
}

/** Null if neither the revision nor the request of the version is known. */
export function undoCommands(
  source: UndoSource,
  key: Uint8Array,
  { revision, entry, version }: KeyVersion,
  isNewest: boolean,
): CommandsView | null {
  const number = revision ?? entry?.index;
  if (number === undefined) return null;
  if (version === 1) {
    return {
      title:
        "This version created the key, so there is no old value: the key stays, unless `undo` gets `--delete-created`",
      loses: null,
      commands: [],
    };
  }
  const flags = {
    [revision === undefined ? "index" : "revision"]: String(number),
    ...keyFlagOf(key),
  };
  const action = source.writes
    ? "Puts back this key's value from before this version, and changes no other key"
    : "Lists this key's value from before this version. With `--endpoints` it puts that back, and changes no other key";
  const title = `${action}${isNewest ? "" : ". The key was changed again later: only `--force` overwrites that"}`;
  return { title, loses: null, commands: source.commands(flags, `undo-${number}`) };
}

/** A key that not every shell can pass as text is given in hexadecimal. */
function keyFlagOf(key: Uint8Array): Record<string, string> {
  const bytes = Buffer.from(key);
  const text = bytes.toString();
  return isUtf8(key) && !hasControls(text)
    ? { "only-key": text }
    : { "only-key-hex": bytes.toString("hex") };
}
