/** The command that undoes one version of a key, and what else it covers. No I/O. */
import { equalBytes } from "../../base/binary/bytes.js";
import { shellPath, shellWord } from "../../base/display/shell-word.js";
import { commandLine, type Connection, LONG_COMMAND } from "../doctor/cluster/index.js";
import type { KeyVersion } from "../history/index.js";
import type { FilesLocation } from "./dependencies.js";
import type { CommandsView } from "./views.js";

/** A longer key is named by its beginning. */
const PREFIX_BYTES_MAX = 1_000;

/** Where `walnut undo` reads the old values, and whether it writes them. */
export interface UndoSource {
  /** @param flags name the request and the key, by their names without dashes */
  commands(flags: Readonly<Record<string, string>>, name: string): string[];
  readonly writes: boolean;
}

/** Without `--endpoints` the command only lists, and prints the one that writes. */
export function undoOfFiles({ path, name, walDir, undoFlags }: FilesLocation): UndoSource {
  const words = [
    "walnut undo",
    shellPath(name ?? path),
    ...(walDir === undefined ? [] : ["--wal-dir", shellPath(walDir)]),
  ];
  return {
    writes: false,
    commands: (flags) => [
      [
        ...words,
        ...Object.entries({ ...undoFlags, ...flags }).map(([flag, value]) => `--${flag}=${shellWord(value)}`),
      ].join(" "),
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
  // The command would do nothing for this key, and could still write others.
  if (version === 1)
    return {
      title:
        "This version created the key, so there is no old value: the key stays, unless `undo` gets `--delete-created`",
      loses: null,
      commands: [],
    };
  const prefix = argumentOf(key);
  const flags = {
    [revision === undefined ? "index" : "revision"]: String(number),
    ...(prefix === "" ? {} : { prefix }),
  };
  // `undo` selects keys only by a prefix, which for /acl/user1 includes /acl/user10.
  const others = `all other keys${prefix === "" ? "" : " with this `--prefix`"} that the same request deleted or overwrote`;
  const action = source.writes
    ? `Puts back the value from before this version, and the values of ${others}. Without \`--endpoints\`, \`undo\` only lists them`
    : `Lists what it would put back: this key, and ${others}. With \`--endpoints\` it writes`;
  const title = `${action}${isNewest ? "" : ". The key was changed again later: only `--force` overwrites that"}`;
  return { title, loses: null, commands: source.commands(flags, `undo-${number}`) };
}

/** The beginning of a key that can be an argument: UTF-8 without a zero byte. */
function argumentOf(key: Uint8Array): string {
  const text = Buffer.from(key.subarray(0, PREFIX_BYTES_MAX)).toString();
  const isExact = equalBytes(Buffer.from(text), key);
  return (isExact ? text : text.split("\uFFFD")[0]!).split("\0")[0]!;
}
