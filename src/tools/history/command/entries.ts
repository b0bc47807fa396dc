/** The command table's entries for `log` and `history`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import {
  checkNamespace,
  parseLeaseId,
  parsePoint,
  POINT_HELP,
} from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CONNECTION,
  endpointsFlag,
  orOwnBackup,
  SOURCE_HELP,
  WAL_DIR,
  SHOW_SECRETS,
  SHOW_LOG_SECRETS,
} from "../../../cli/command/shared-flags.ts";

export const LOG_ENTRY = {
  summary: "List the write requests of a cluster, with time, user and outcome",
  examples: [
    "walnut log default.etcd --prefix app/ --from 14:00 --to 14:05",
    "walnut log --cluster-dir prod --namespace shop --from now --follow --changes",
  ],
  arguments: { "[dir]": `${orOwnBackup(SOURCE_HELP.logOrBackup)}, or else its running members` },
  withoutSource: "log",
  flags: {
    ...WAL_DIR,
    "--only-key <key>": "only requests that can change this key",
    "--prefix <prefix>": "only requests that can change a key with this prefix",
    "--namespace <name>": {
      help: "only requests that can change this Kubernetes namespace, or an object in it",
      parse: checkNamespace,
    },
    "--only-user <name>": "only requests of this user",
    "--lease <id>": {
      help: "only requests that concern this lease",
      parse: parseLeaseId,
    },
    "--member <name>": "only requests that this member received; its name or ID",
    "--from <point>": { help: `where to begin: ${POINT_HELP}`, parse: parsePoint },
    "--to <point>": {
      help: "where to end, in the same forms as --from",
      parse: parsePoint,
    },
    "--changes": "show what each put changed in its value; reads the whole log",
    "--all-outcomes":
      "work out the outcomes and revisions that the member has not recorded in a long log, too; this is slower",
    "--revisions": "the same as --all-outcomes",
    "--base <file>":
      "for such outcomes: a snapshot from which the log continues, if it does not begin at entry 1",
    "--follow": "continue with what a running member applies",
    "--json": "print a JSON object for each request",
    ...SHOW_LOG_SECRETS,
    ...BACKUP_SOURCE,
    "--endpoints <urls>": endpointsFlag("read the log of this running cluster"),
    ...CONNECTION,
    // These two flags of a connection also select requests (`resolveSelection` in `log.ts`).
    "--key <value>":
      "the same as --only-key; with --cert: the file with the private key of that certificate",
    "--user <value>":
      "the same as --only-user; with --endpoints or --password: the user to log in as, or USER:PASSWORD",
  },
  load: async () => (await import("./log.ts")).log,
} as const satisfies Entry;

export const HISTORY_ENTRY = {
  summary: "Show each retained version of a key, and who wrote it",
  examples: [
    "walnut history default.etcd app/config",
    "walnut history app/config --endpoints https://10.0.0.1:2379 --user root",
  ],
  arguments: {
    "[dir]": `${orOwnBackup(SOURCE_HELP.filesOrBackup)}, or else its running members`,
    "<key>": "the key",
  },
  withoutSource: "log",
  flags: {
    ...WAL_DIR,
    "--json": "print a JSON object for each version",
    ...SHOW_SECRETS,
    ...BACKUP_SOURCE,
    "--endpoints <urls>": endpointsFlag("read the log of this running cluster"),
    ...CONNECTION,
  },
  load: async () => (await import("./history.ts")).history,
} as const satisfies Entry;
