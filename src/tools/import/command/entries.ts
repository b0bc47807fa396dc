/**
 * The command table's entries for `auth export`, `auth import`, `auth diff`, `diff`, `export` and
 * `import`, with flags and help.
 */
import type { Entry, Command, Flags } from "../../../cli/command/command.ts";
import {
  parseRestorePoint,
  parseRevision,
  POINT_HELP,
  parseOperations,
} from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CONNECTION,
  endpointsFlag,
  SHOW_SECRETS,
  SOURCE_HELP,
} from "../../../cli/command/shared-flags.ts";

/** The argument of the commands that read users and roles from a file. */
const USERS_FILE = {
  "<file>": "users and roles as `auth export` prints them, or - for standard input",
};

/** The flags of a command that connects to any cluster, with or without a cluster directory. */
const ANY_CLUSTER = {
  "--endpoints <urls>": endpointsFlag(
    "comma-separated URLs of the cluster; by default those of --cluster-dir, or 127.0.0.1:2379",
  ),
  ...CONNECTION,
} satisfies Flags;

export const EXPORT_ENTRY = {
  summary: "Print keys and values; decode Kubernetes objects to YAML",
  examples: [
    "walnut export default.etcd --format=yaml --prefix=/registry/deployments/",
    "walnut export backup.db > keys.jsonl",
  ],
  arguments: { "[path]": SOURCE_HELP.any },
  withoutSource: "cluster",
  flags: {
    "--endpoints <urls>": endpointsFlag(
      "read the running cluster of these comma-separated URLs instead",
    ),
    "--prefix <prefix>": "export only keys that begin with it",
    "--revision <number>": {
      help: "export the keys as they were at this revision",
      parse: parseRevision,
    },
    "--to <point>": {
      help: `for a backup, an earlier state: ${POINT_HELP}`,
      parse: parseRestorePoint,
    },
    "--format <format>": {
      help: "JSON lines, a YAML document for each value, or one map from keys to values; import reads all but yaml",
      default: "jsonl",
      choices: ["jsonl", "yaml", "yaml-map", "json-map"],
    },
    "--raw": "print Kubernetes objects as they are stored, as import needs them; a map always does",
    "--json": "the same as --format=jsonl",
    ...SHOW_SECRETS,
    ...BACKUP_SOURCE,
    ...CONNECTION,
  },
  load: async () => (await import("./export/export.ts")).exportKeys,
} as const satisfies Entry;

export const IMPORT_ENTRY = {
  summary: "Make the keys of a cluster equal to a file, a directory or another cluster",
  examples: [
    "walnut import flags.yaml --prefix=/app/ --prune --dry-run",
    "walnut import flags.yaml files=/app/files/ --prefix=/app/ --prune --cluster-dir=prod    # a file and a directory",
  ],
  arguments: {
    "<source...>": `${SOURCE_HELP.keys}; PATH=PREFIX puts the keys of a file or a directory below a prefix`,
  },
  flags: {
    "--dry-run": "print the plan and its fingerprint, and write nothing",
    "--fingerprint <value>":
      "write only if the plan is still the one for which --dry-run printed this",
    "--prefix <prefix>": "import only the keys of the source that begin with it",
    "--dest-prefix <prefix>":
      "replace --prefix with this one in the cluster, or put it before each key",
    "--prune": "also delete the keys below the prefix that the source lacks",
    "--json": "print a JSON object for each line, with keys in base64",
    ...SHOW_SECRETS,
    "--max-txn-ops <count>": {
      help: "maximum number of keys in a transaction; a lower limit of the server is noticed",
      parse: parseOperations,
      default: 128,
    },
    "--max-request-bytes <bytes>":
      "the members' limit for a request, if it is above the default of 1.5 MiB",
    "--to <point>": {
      help: `for a backup, an earlier state: ${POINT_HELP}`,
      parse: parseRestorePoint,
    },
    ...BACKUP_SOURCE,
    "--endpoints <urls>": endpointsFlag(
      "the cluster to write to; by default that of --cluster-dir, or 127.0.0.1:2379",
    ),
    ...CONNECTION,
  },
  notes: `Several sources make one plan, and all are checked before the first write. Keys with a lease are left out.
The exit code is 0 only if the cluster was equal to the sources after the last write.
It ends with the undo command that takes its writes back.`,
  load: async () => (await import("./import.ts")).importKeys,
} as const satisfies Entry;

export const DIFF_ENTRY = {
  summary: "Show where two members, backups, clusters or files of keys differ",
  examples: [
    "walnut diff backup.db default.etcd",
    "walnut diff flags.yaml prod --prefix=/app/    # a file, and the cluster of a cluster directory",
  ],
  arguments: {
    "<a>": SOURCE_HELP.keys,
    "[b...]":
      "the same, after any further sources as for import; by default the cluster of --endpoints or --cluster-dir",
  },
  flags: {
    "--prefix <prefix>": "compare only keys that begin with it",
    "--dest-prefix <prefix>": "b has the keys below this prefix instead; compares only values",
    "--values":
      "compare only values, as for files and unrelated clusters, and not histories and revisions",
    ...SHOW_SECRETS,
    "--to <point>": {
      help: `an earlier state of the first backup that is named: ${POINT_HELP}`,
      parse: parseRestorePoint,
    },
    "--json": "print a JSON object for each line, with keys in base64",
    ...BACKUP_SOURCE,
    "--endpoints <urls>": endpointsFlag(
      "compare with the running cluster of these comma-separated URLs, in place of b",
    ),
    ...CONNECTION,
  },
  notes: `Exit codes, as for diff(1):
  0  no difference
  1  the keys or the histories differ
  2  the command failed`,
  exitCodeOfFailure: 2,
  load: async () => (await import("./diff/diff.ts")).diff,
} as const satisfies Entry;

export const AUTH_EXPORT_ENTRY = {
  summary: "Print the users and roles as YAML, without passwords",
  examples: ["walnut auth export --cluster-dir prod > users.yaml"],
  arguments: {},
  flags: ANY_CLUSTER,
  load: async () => (await import("./users-file.ts")).authExport,
} as const satisfies Command;

export const AUTH_IMPORT_ENTRY = {
  summary: "Make the users and roles of a cluster equal to a file",
  examples: ["walnut auth import users.yaml --prune --dry-run --cluster-dir prod"],
  arguments: USERS_FILE,
  flags: {
    "--dry-run": "print the plan and its fingerprint, and write nothing",
    "--fingerprint <value>":
      "write only if the plan is still the one for which --dry-run printed this",
    "--prune": "also delete the users and roles that the file lacks",
    ...ANY_CLUSTER,
  },
  notes: `It grants before it revokes. It never changes a password, and takes no access away from root or from its caller.
A user that it creates has no password, and logs in with a certificate.`,
  load: async () => (await import("./users-file.ts")).authImport,
} as const satisfies Command;

export const AUTH_DIFF_ENTRY = {
  summary: "Show how the users and roles of a cluster differ from a file",
  examples: ["walnut auth diff users.yaml --cluster-dir prod"],
  arguments: USERS_FILE,
  flags: ANY_CLUSTER,
  notes: `Exit codes, as for diff(1):
  0  no difference
  1  the users or the roles differ
  2  the command failed`,
  exitCodeOfFailure: 2,
  load: async () => (await import("./users-file.ts")).authDiff,
} as const satisfies Command;
