/**
 * Builds the error message for an unknown command. It suggests the commands with a similar name.
 * For some words that users are likely to try, such as `restore` or `ls`, it also says what to run
 * instead.
 */
import { similarCommands } from "./command-names.ts";

const BACKUP_ADVICE = [
  'To save a snapshot of a running member, run "walnut snapshot save FILE". For a continuous backup, start the members with --backup-url. See "walnut help backup".',
  'etcd 3.6 has removed "etcdutl backup" and "ETCDCTL_API=2 etcdctl backup", and Walnut lacks them, too. Use "snapshot save" in a script that runs them, or copy the data directory of a stopped member.',
];

const RESTORE_ADVICE = [
  'To make a data directory from a snapshot, run "walnut snapshot restore FILE --data-dir DIR".',
  'To get a snapshot from a backup, or of an earlier time, see "walnut recover --help". To put deleted keys back, see "walnut undo --help".',
  '"walnut help restore" shows the command for each case.',
];

/** The commands that etcdctl had for the v2 API, each with the command that takes its place. */
const V2_COMMANDS: ReadonlyMap<string, string> = new Map([
  ["cluster-health", "endpoint health --cluster"],
  ["exec-watch", "watch KEY -- COMMAND"],
  ["ls", "get PREFIX --prefix --keys-only"],
  ["mk", "txn"],
  ["rm", "del KEY"],
  ["rmdir", "del PREFIX --prefix"],
  ...["set", "update"].map((name) => [name, "put KEY VALUE"] as const),
  ...["mkdir", "setdir", "updatedir"].map((name) => [name, "put PREFIX/KEY VALUE"] as const),
]);

const SERVER_ADVICE = [
  'To start a server, run "walnut" without a command. "walnut help server" lists its flags.',
];

/** Returns the lines to print for an unknown command: etcdctl's error, followed by any advice. */
export function describeUnknown(word: string): string {
  const similarLines = similarCommands(word).map((name) => `\t${name}\n`);
  const suggestions =
    similarLines.length === 0 ? "" : `\nDid you mean this?\n${similarLines.join("")}\n`;
  const adviceLines = adviceFor(word).map((line) => `walnut: ${line}\n`);
  return (
    `Error: unknown command ${JSON.stringify(word)} for "walnut"\n` +
    suggestions +
    "Run 'walnut --help' for usage.\n" +
    adviceLines.join("")
  );
}

/** Returns what to run instead, or no lines if the word is probably just mistyped. */
function adviceFor(word: string): readonly string[] {
  if (word === "backup" || word === "save") return BACKUP_ADVICE;
  if (word === "restore") return RESTORE_ADVICE;
  if (["start", "serve", "server", "run"].includes(word)) return SERVER_ADVICE;

  const replacement = V2_COMMANDS.get(word);
  if (replacement === undefined) return [];
  return [
    `"${word}" belongs to the v2 API (ETCDCTL_API=2), which Walnut does not serve. With the v3 API, use "walnut ${replacement}".`,
  ];
}
