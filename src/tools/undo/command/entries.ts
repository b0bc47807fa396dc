/** The command table's entry for `undo`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import {
  checkNamespace,
  parseIndex,
  parsePoint,
  parsePointOrEnd,
  POINT_HELP,
} from "../../../cli/command/flag-values.ts";
import {
  CONNECTION,
  endpointsFlag,
  orOwnBackup,
  SOURCE_HELP,
  REPLAY_SOURCE,
} from "../../../cli/command/shared-flags.ts";
import { OWN_CLUSTER } from "../../../config/cluster-dir/layout.ts";

export const UNDO_ENTRY = {
  summary:
    "List the keys that requests deleted or overwrote, and restore them in a running cluster",
  examples: [
    "walnut undo --from=rev:880 --to=rev:957 --endpoints=127.0.0.1:2379",
    "walnut undo /var/lib/etcd --namespace=shop    # only lists what a deleted Kubernetes namespace had",
  ],
  arguments: {
    "[dir]": `${orOwnBackup(SOURCE_HELP.any)} if there is one, or else ${OWN_CLUSTER} for the running cluster`,
  },
  withoutSource: "backup or cluster",
  flags: {
    ...REPLAY_SOURCE,
    "--index <index>": {
      help: "index of the request's entry in the log",
      parse: parseIndex,
    },
    "--revision <revision>": {
      help: "the revision that the request made, instead of --index",
      parse: parseIndex,
    },
    "--from <point>": {
      help: `the first of several requests: ${POINT_HELP}`,
      parse: parsePoint,
    },
    "--to <point>": {
      help: "the last request, in the same forms as --from, or end for the end of the log",
      parse: parsePointOrEnd,
    },
    "--except <requests>":
      "leave out these requests of the range: indexes such as 14,20-23, or revisions such as rev:14,20-23 if --from is one",
    "--prefix <prefix>": "only keys with this prefix",
    "--only-key <key>": "only this key",
    "--only-key-hex <digits>": "only the key with these bytes, for one that is not text",
    "--only-user <name>": "only the requests of this user, as `walnut log` names it",
    "--only-deletes": "only the deletions of keys; all puts stay",
    "--namespace <name>": {
      help: "only this Kubernetes namespace and its volumes; if no request is given, undo the last deletion of the namespace",
      parse: checkNamespace,
    },
    "--endpoints <urls>": endpointsFlag(
      "put the old values back into this cluster, which is also the default source; without this flag nothing is written",
    ),
    "--delete-created": "delete the keys that the requests created, too, except those with a lease",
    "--force": "overwrite keys that were changed again later, too",
    "--skip-expired": {
      help: "leave out keys whose lease is gone (default true); --skip-expired=false restores them without a lease",
      isOnByDefault: true,
    },
    "--include-uncertain":
      "write old values that are not certain, too: those of an older backup, or of a request that may have failed",
    "--skip-history-check":
      "write even if the keys of the source differ from those of the cluster, as after a restore",
    "--show-values": "include the old values, which may be secrets, in the JSON output",
    "--json": "print a JSON object for each key, and one for the requests",
    "--max-request-bytes <bytes>":
      "the members' limit for a request, if it is above the default of 1.5 MiB",
    ...CONNECTION,
  },
  load: async () => (await import("./undo.ts")).undo,
} as const satisfies Entry;
