/** The names of the commands, and how abbreviated and mistyped ones are resolved. Loads no command. */
import { editDistance } from "../../base/closest-word.js";

/** The client's groups, with the commands in them. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  alarm: ["list", "disarm"],
  auth: ["enable", "disable", "status"],
  check: ["perf", "datascale", "v2store", "switch"],
  completion: ["bash", "zsh", "fish", "powershell"],
  downgrade: ["validate", "enable", "cancel"],
  endpoint: ["health", "status", "hashkv"],
  lease: ["grant", "revoke", "timetolive", "list", "keep-alive"],
  member: ["list", "add", "remove", "update", "promote"],
  role: ["add", "delete", "get", "list", "grant-permission", "revoke-permission"],
  snapshot: ["save", "restore", "status"],
  user: ["add", "delete", "get", "list", "passwd", "grant-role", "revoke-role"],
};

/** Groups that work on the files of a member that is not running. */
export const OFFLINE_GROUPS: Readonly<Record<string, readonly string[]>> = {
  archive: ["run", "hand-over", "verify", "fetch"],
  authority: ["add", "switch", "remove"],
  autopilot: ["continue", "restore", "set-aside"],
  db: ["check", "stats", "salvage"],
  wal: ["verify", "dump", "repair"],
};

/** Commands that work on files, without a second word. */
export const OFFLINE_SINGLE: readonly string[] = [
  "certificate",
  "diff",
  "doctor",
  "export",
  "history",
  "init",
  "log",
  "open",
  "recover",
  "sizes",
  "top",
  "undo",
];

const SINGLE = [
  "compaction",
  "defrag",
  "del",
  "elect",
  "get",
  "hashkv",
  "lock",
  "make-mirror",
  "migrate",
  "move-leader",
  "options",
  "put",
  "txn",
  "version",
  "watch",
] as const;

/** Walnut's own short names. They cannot be abbreviated. */
const SHORT_NAMES = ["status", "compact"];

/** The command that a first word names, in full or by an unambiguous abbreviation, as in etcdctl. */
export function resolveCommand(word: string): string | undefined {
  return SHORT_NAMES.includes(word) ? word : resolve(word, [...SINGLE, ...Object.keys(GROUPS)]);
}

/** The same for the second word, after the name of a group. */
export function resolveInGroup(group: string, word: string): string | undefined {
  return resolve(word, GROUPS[group] ?? []);
}

function resolve(word: string, names: readonly string[]): string | undefined {
  if (names.includes(word)) return word;
  const matches = word === "" ? [] : names.filter((name) => name.startsWith(word));
  return matches.length === 1 ? matches[0] : undefined;
}

/** Typing errors that a suggestion allows for. */
const EDITS_MAX = 2;

/** The commands that a mistyped word may have meant. */
export function similarCommands(word: string, names: readonly string[] = commandNames()): string[] {
  const meant = word.toLowerCase();
  return names.filter((name) => name.startsWith(meant) || editDistance(meant, name) <= EDITS_MAX);
}

/** All commands and groups, by their first word. */
export function commandNames(): string[] {
  return [...SINGLE, ...Object.keys(GROUPS), ...Object.keys(OFFLINE_GROUPS), ...OFFLINE_SINGLE, "help"].sort();
}

const BACKUP_ADVICE = [
  'To save a snapshot of a running member, run "walnut snapshot save FILE". For a continuous backup, start the members with --backup-url. See "walnut help backup".',
  'etcd 3.6 has removed "etcdutl backup" and "ETCDCTL_API=2 etcdctl backup", and Walnut lacks them, too. Use "snapshot save" in a script that runs them, or copy the data directory of a stopped member.',
];
const RESTORE_ADVICE = [
  'To make a data directory from a snapshot, run "walnut snapshot restore FILE --data-dir DIR".',
  'To get a snapshot from a backup, or of an earlier time, see "walnut recover --help". To put deleted keys back, see "walnut undo --help".',
  '"walnut help restore" shows the command for each case.',
];

/** The commands that etcdctl had for the v2 API, and what takes their place. */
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

/** What to do instead, for a word that is no typing error. */
function adviceFor(word: string): readonly string[] {
  if (word === "backup" || word === "save") return BACKUP_ADVICE;
  if (word === "restore") return RESTORE_ADVICE;
  if (["start", "serve", "server", "run"].includes(word))
    return ['To start a server, run "walnut" without a command. "walnut help server" lists its flags.'];
  const instead = V2_COMMANDS.get(word);
  return instead === undefined
    ? []
    : [
        `"${word}" belongs to the v2 API (ETCDCTL_API=2), which Walnut does not serve. With the v3 API, use "walnut ${instead}".`,
      ];
}

/** The error for an unknown command, in the form of etcdctl. */
export function describeUnknown(word: string): string {
  const similar = similarCommands(word);
  const guess = similar.length === 0 ? "" : `\nDid you mean this?\n${similar.map((name) => `\t${name}\n`).join("")}\n`;
  const advice = adviceFor(word).map((line) => `walnut: ${line}\n`);
  return `Error: unknown command ${JSON.stringify(word)} for "walnut"\n${guess}Run 'walnut --help' for usage.\n${advice.join("")}`;
}
