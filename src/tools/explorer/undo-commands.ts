/**
 * Builds the `walnut undo` commands that the web page of `walnut open` offers for copying. This
 * file does no I/O.
 */
import { isUtf8 } from "node:buffer";
import { hasControls } from "../../base/display/control-characters.ts";
import { commandLine, type Connection } from "../../readers/cluster/command-lines.ts";
import type { KeyVersion } from "../history/key-version.ts";
import { isLockKey } from "../undo/put-back.ts";
import type { FilesLocation } from "./dependencies.ts";
import type { CommandsView } from "./views.ts";

/** The connection of a source that was opened without any flag or variable of a client. */
export const NO_CONNECTION: Connection = { flags: {}, variables: [] };

/** Builds the commands for one source, from which `walnut undo` reads the old values. */
export interface UndoSource {
  /** @param flags select the requests and the keys. Their names have no dashes in front. */
  command(flags: Readonly<Record<string, string>>): string;
  /** Whether the command writes the old values to a server. Otherwise it only lists them. */
  readonly writesToServer: boolean;
  /** Whether the user is known to lack the permission to write the key. */
  readonly isDenied?: boolean;
  /** The leases of old values that are known to have ended. */
  readonly endedLeases?: ReadonlySet<bigint>;
}

/**
 * The command for files has no `--endpoints`, so it only lists the old values, and prints the
 * command that writes them.
 */
export function undoSourceOfFiles(location: FilesLocation): UndoSource {
  const { path, name = path, walDir, connection = NO_CONNECTION, backupFlags } = location;
  const walFlags = walDir === undefined ? {} : { "wal-dir": walDir };
  return {
    writesToServer: false,
    command: (flags) =>
      commandLine(connection, ["undo", name], [], {
        flags: { ...walFlags, ...backupFlags, ...flags },
      }),
  };
}

/** The command for a server reads the old values from the history that the server still has. */
export function undoSourceOfServer(connection: Connection, endpoint: string): UndoSource {
  return {
    writesToServer: true,
    command: (flags) => commandLine(connection, ["undo"], [endpoint], { flags }),
  };
}

/**
 * Returns the command that undoes one version of one key, or the reason why no command can. Returns
 * null if neither the revision nor the log entry of the version is known.
 *
 * @param previous the version before it, if that is known
 * @param isNewest whether the key has not been changed since this version
 */
export function undoVersionCommands(
  source: UndoSource,
  key: Uint8Array,
  version: KeyVersion,
  previous: KeyVersion | undefined,
  isNewest: boolean,
): CommandsView | null {
  const { revision, entry } = version;
  const revisionOrIndex = revision ?? entry?.index;
  if (revisionOrIndex === undefined) return null;

  const obstacle = maybeObstacle(source, key, version, previous);
  if (obstacle !== undefined) return { title: obstacle, loses: null, commands: [] };

  let title = source.writesToServer
    ? "Puts back this key's value from before this version, and changes no other key"
    : "Lists this key's value from before this version. With `--endpoints` it puts that back, and changes no other key";
  if ((previous?.lease ?? 0n) !== 0n) title += ". That value has a lease, which must still exist";
  if (!isNewest) title += ". The key was changed again later: only `--force` overwrites that";

  const requestFlag = revision === undefined ? "index" : "revision";
  const flags = { [requestFlag]: String(revisionOrIndex), ...onlyKeyFlag(key) };
  return { title, loses: null, commands: [source.command(flags)] };
}

/** Says why `walnut undo` cannot put back the value from before a version. */
function maybeObstacle(
  { isDenied, endedLeases }: UndoSource,
  key: Uint8Array,
  { version }: KeyVersion,
  previous: KeyVersion | undefined,
): string | undefined {
  if (version === 1) {
    return "This version created the key, so there is no old value: the key stays, unless `undo` gets `--delete-created`";
  }
  if (previous === undefined && version !== undefined) {
    return "The versions before this one were compacted or left out. `walnut undo` may find the old value in a data directory or a backup";
  }
  if (isDenied === true) return "This user may not write the key, and so cannot put a value back";

  const lease = previous?.lease ?? 0n;
  if (isLockKey(key, lease)) {
    return "This is the key of a lock or an election, which only its own program may write";
  }
  if (endedLeases?.has(lease) === true) {
    return "The lease of the old value has ended. `undo` puts the value back only with `--skip-expired=false`, and it then never expires";
  }
  return undefined;
}

/** Returns the flag that selects a key. It is in hexadecimal unless every shell can pass the text. */
function onlyKeyFlag(key: Uint8Array): Record<string, string> {
  const bytes = Buffer.from(key);
  const text = bytes.toString();
  const isPlainText = isUtf8(key) && !hasControls(text);
  return isPlainText ? { "only-key": text } : { "only-key-hex": bytes.toString("hex") };
}
