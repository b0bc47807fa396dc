/**
 * Builds the `walnut undo` commands that the web page of `walnut open` offers for copying. This
 * file does no I/O.
 */
import { isUtf8 } from "node:buffer";
import { hasControls } from "../../base/display/control-characters.ts";
import { commandLine, type Connection, LONG_COMMAND } from "../doctor/cluster/command-lines.ts";
import type { KeyVersion } from "../history/key-version.ts";
import type { FilesLocation } from "./dependencies.ts";
import type { CommandsView } from "./views.ts";

/** The connection of a source that was opened without any flag or variable of a client. */
export const NO_CONNECTION: Connection = { flags: {}, variables: [] };

/** Builds the commands for one source, from which `walnut undo` reads the old values. */
export interface UndoSource {
  /**
   * Returns the command lines, in the order in which they must run.
   *
   * @param flags select the requests and the keys. Their names have no dashes in front.
   * @param snapshotName the name, without `.db`, of a snapshot that has to be saved first
   */
  commands(flags: Readonly<Record<string, string>>, snapshotName: string): string[];
  /** Whether the commands write the old values to a server. Otherwise they only list them. */
  readonly writesToServer: boolean;
}

/**
 * For files there is one command. It has no `--endpoints`, so it only lists the old values, and
 * prints the command that writes them.
 */
export function undoSourceOfFiles(location: FilesLocation): UndoSource {
  const { path, name = path, walDir, connection = NO_CONNECTION, backupFlags } = location;
  const walFlags = walDir === undefined ? {} : { "wal-dir": walDir };
  return {
    writesToServer: false,
    commands: (flags) => [
      commandLine(connection, ["undo", name], [], {
        flags: { ...walFlags, ...backupFlags, ...flags },
      }),
    ],
  };
}

/** For a server there are two commands. `undo` reads files, so the first saves a snapshot. */
export function undoSourceOfServer(connection: Connection, endpoint: string): UndoSource {
  return {
    writesToServer: true,
    commands: (flags, snapshotName) => {
      const snapshotFile = `${snapshotName}.db`;
      return [
        commandLine(connection, ["snapshot", "save", snapshotFile], [endpoint], LONG_COMMAND),
        commandLine(connection, ["undo", snapshotFile], [endpoint], { flags }),
      ];
    },
  };
}

/**
 * Returns the commands that undo one version of one key. Returns null if neither the revision nor
 * the log entry of the version is known.
 *
 * @param isNewest whether the key has not been changed since this version
 */
export function undoVersionCommands(
  source: UndoSource,
  key: Uint8Array,
  { revision, entry, version }: KeyVersion,
  isNewest: boolean,
): CommandsView | null {
  const revisionOrIndex = revision ?? entry?.index;
  if (revisionOrIndex === undefined) return null;

  if (version === 1) {
    return {
      title:
        "This version created the key, so there is no old value: the key stays, unless `undo` gets `--delete-created`",
      loses: null,
      commands: [],
    };
  }

  let title = source.writesToServer
    ? "Puts back this key's value from before this version, and changes no other key"
    : "Lists this key's value from before this version. With `--endpoints` it puts that back, and changes no other key";
  if (!isNewest) title += ". The key was changed again later: only `--force` overwrites that";

  const requestFlag = revision === undefined ? "index" : "revision";
  const flags = { [requestFlag]: String(revisionOrIndex), ...onlyKeyFlag(key) };
  return { title, loses: null, commands: source.commands(flags, `undo-${revisionOrIndex}`) };
}

/** Returns the flag that selects a key. It is in hexadecimal unless every shell can pass the text. */
function onlyKeyFlag(key: Uint8Array): Record<string, string> {
  const bytes = Buffer.from(key);
  const text = bytes.toString();
  const isPlainText = isUtf8(key) && !hasControls(text);
  return isPlainText ? { "only-key": text } : { "only-key-hex": bytes.toString("hex") };
}
