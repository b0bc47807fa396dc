/** What each command does, in a line, and how it is used. The help, the shell's completion and `docs/reference/flags.md` are made from this table. */

import { type Command, Help, type Option } from "commander";

/** What the help says of a command. */
export interface CommandDescription {
  readonly summary: string;
  /** Lines for a shell. */
  readonly examples: readonly string[];
}

/** By the words of a command. A group's examples are those of its first commands. */
const DESCRIPTIONS: Readonly<Record<string, readonly [summary: string, ...examples: string[]]>> = {
  alarm: ["List or clear alarms"],
  "alarm list": ["List active alarms", "walnut alarm list"],
  "alarm disarm": ["Clear all alarms", "walnut alarm disarm"],
  archive: ["Back up a running etcd or Walnut continuously, or verify a backup"],
  "archive run": [
    "Back up a running server continuously: upload its log as it grows, and regular snapshots",
    "walnut archive run /var/lib/etcd --to s3://bucket/prod",
    "walnut archive run /var/lib/etcd --to file:///backup/etcd",
  ],
  "archive hand-over": [
    "Let a new cluster take over the backup URL of the cluster that it replaces",
    "walnut archive hand-over s3://bucket/prod --cluster-id cdf818194e3a8c32",
  ],
  "archive verify": [
    "Check a backup with a test restore, and list the states that can be recovered",
    "walnut archive verify s3://bucket/prod",
    "walnut archive verify file:///backup/etcd",
  ],
  "archive fetch": [
    "Download the files that --archive-command has uploaded (older archive format only)",
    "walnut archive fetch /backup/etcd --restore-command 'rclone copyto remote:etcd/%f %p'",
  ],
  auth: ["Enable or disable authentication"],
  "auth enable": ["Enable authentication", "walnut user add root && walnut auth enable"],
  "auth disable": ["Disable authentication", "walnut auth disable --user=root"],
  "auth status": ["Show whether authentication is enabled", "walnut auth status"],
  authority: ["Replace the authorities of a cluster directory, or all its secrets, in three steps"],
  "authority add": ["Step 1: add new authorities beside the old ones", "walnut authority add --cluster-dir prod"],
  "authority switch": [
    "Step 2: let the new authorities sign the members' certificates",
    "walnut authority switch --cluster-dir prod",
  ],
  "authority remove": ["Step 3: stop trusting the old authorities", "walnut authority remove --cluster-dir prod"],
  autopilot: ["Tell autopilot how to recover when it waits for a decision, as after a lost quorum"],
  "autopilot continue": [
    "Recover from a lost quorum: make this member the only voter, so that the others join it",
    "walnut autopilot continue /var/lib/etcd",
  ],
  "autopilot restore": [
    "Start a cluster of empty, waiting members from a snapshot or from another cluster's backup",
    "walnut autopilot restore /var/lib/etcd backup.db",
  ],
  "autopilot set-aside": [
    "Move this member's data aside, so that it joins the others or restores the backup",
    "walnut autopilot set-aside /var/lib/etcd",
  ],
  certificate: [
    "Add a user with its permissions, and write its certificate",
    "walnut certificate shop --cluster-dir prod --readwrite /shop/ -o shop",
    "walnut certificate kube-apiserver --cluster-dir prod --role root",
  ],
  check: ["Check the cluster's performance or memory use, a data directory for v2 data, or etcd before a switch"],
  "check perf": [
    "Write for a minute and check throughput and latency",
    "walnut check perf",
    "walnut check perf --load=m --auto-compact --auto-defrag",
  ],
  "check datascale": [
    "Write keys and measure the memory that they take on the first endpoint",
    "walnut check datascale --load=s --auto-compact",
  ],
  "check switch": [
    "Check whether Walnut can replace the etcd that runs on this machine, and print the commands",
    "walnut check switch",
    "walnut check switch --unit=etcd --user=root --json",
  ],
  "check v2store": [
    "Check that a data directory has no data of the v2 API, before an upgrade to etcd 3.6",
    "walnut check v2store --data-dir=default.etcd",
  ],
  compaction: [
    "Delete the history of keys up to a revision",
    "walnut compaction 1000",
    "walnut compaction --physical 1000",
  ],
  completion: ["Print the completion script for a shell"],
  "completion bash": [
    "Print the completion script for bash",
    "source <(walnut completion bash)                              # for this shell",
    "walnut completion bash > /etc/bash_completion.d/walnut        # for every shell",
  ],
  "completion zsh": [
    "Print the completion script for zsh",
    "source <(walnut completion zsh)                               # for this shell",
    'walnut completion zsh > "${fpath[1]}/_walnut"                 # for every shell',
  ],
  "completion fish": [
    "Print the completion script for fish",
    "walnut completion fish | source                               # for this shell",
    "walnut completion fish > ~/.config/fish/completions/walnut.fish",
  ],
  "completion powershell": [
    "Print the completion script for PowerShell",
    "walnut completion powershell | Out-String | Invoke-Expression # add it to the profile for every shell",
  ],
  db: ["Check or describe the database file of a stopped server"],
  "db check": ["Check the consistency of a database file; changes nothing", "walnut db check default.etcd"],
  "db salvage": [
    "Write what is left of a damaged snapshot or database file to a new snapshot",
    "walnut db salvage backup.db -o salvaged.db",
    "walnut db salvage default.etcd -o salvaged.db --from backup.db --accept-loss",
  ],
  "db stats": ["Show the size of a database file and of each bucket", "walnut db stats default.etcd"],
  defrag: [
    "Return the free space of database files to the file system",
    "walnut defrag --cluster",
    "walnut defrag --data-dir=default.etcd",
  ],
  del: ["Delete a key or a range of keys", "walnut del greeting", "walnut del --prefix app/"],
  doctor: [
    "Check a data directory or a running cluster; show what is wrong, what is lost and how to repair it",
    "walnut doctor default.etcd",
    "walnut doctor --endpoints http://127.0.0.1:2379",
  ],
  diff: [
    "Show where two members or backups differ",
    "walnut diff backup.db default.etcd",
    "walnut diff http://10.0.0.1:2379 http://10.0.0.2:2379 --prefix=/registry/",
  ],
  downgrade: ["Lower the version of the cluster by one minor version"],
  "downgrade validate": ["Check whether the cluster can be downgraded to a version", "walnut downgrade validate 3.5"],
  "downgrade enable": ["Start a downgrade, after which older members may join", "walnut downgrade enable 3.5"],
  "downgrade cancel": ["Cancel the downgrade that is in progress", "walnut downgrade cancel"],
  elect: [
    "Take part in an application's leader election, or observe it",
    'walnut elect scheduler "$(hostname)"',
    "walnut elect --listen scheduler",
  ],
  endpoint: ["Show the health, the status or the hash of endpoints"],
  "endpoint health": [
    "Check whether endpoints are healthy",
    "walnut endpoint health --cluster",
    "walnut endpoint health --endpoints=10.0.0.1:2379,10.0.0.2:2379",
  ],
  "endpoint status": ["Show the status of endpoints", "walnut endpoint status --cluster -w table"],
  "endpoint hashkv": [
    "Show the hash of the key history on each endpoint",
    "walnut endpoint hashkv --cluster",
    "walnut endpoint hashkv --cluster --rev=1000",
  ],
  export: [
    "Print keys and values; decode Kubernetes objects to YAML",
    "walnut export default.etcd --format=yaml --prefix=/registry/deployments/",
    "walnut export backup.db > keys.jsonl",
  ],
  get: ["Read a key or a range of keys", "walnut get greeting", "walnut get --prefix app/ --keys-only"],
  hashkv: [
    "Show the hash of the key history in a snapshot or a database file; changes nothing",
    "walnut hashkv backup.db",
    "walnut hashkv default.etcd/member/snap/db --rev=1000",
  ],
  help: ["Show the help of a command", "walnut help put"],
  history: ["Show each retained version of a key, and who wrote it", "walnut history default.etcd app/config"],
  init: [
    "Create the certificate authorities and settings for a secure cluster, in one folder",
    "walnut init prod m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3 --backup-url s3://bucket/prod",
    "walnut init trial m1=localhost m2=localhost:22379:22380 m3=localhost:32379:32380",
  ],
  lease: ["Grant, renew, revoke or list leases"],
  "lease grant": ["Grant a lease with a time to live in seconds", "walnut lease grant 60"],
  "lease revoke": ["Revoke a lease and delete its keys", "walnut lease revoke 32695410dcc0ca06"],
  "lease timetolive": [
    "Show the remaining time of a lease",
    "walnut lease timetolive 32695410dcc0ca06",
    "walnut lease timetolive --keys 32695410dcc0ca06",
  ],
  "lease list": ["List all active leases", "walnut lease list"],
  "lease keep-alive": [
    "Renew a lease until interrupted",
    "walnut lease keep-alive 32695410dcc0ca06",
    "walnut lease keep-alive --once 32695410dcc0ca06",
  ],
  lock: [
    "Hold a lock until interrupted, or while a command runs",
    "walnut lock nightly",
    "walnut lock nightly -- ./job.sh",
  ],
  log: [
    "List the write requests in a data directory, with time and user",
    "walnut log default.etcd --prefix app/ --from 14:00 --to 14:05",
    "walnut log default.etcd --follow",
  ],
  "make-mirror": [
    "Copy keys to another cluster and keep them up to date",
    "walnut make-mirror other.example.com:2379 --prefix=app/",
    "walnut make-mirror other.example.com:2379 --prefix=app/ --dest-prefix=copy/",
  ],
  member: ["List, add, remove, update or promote members"],
  "member list": ["List all members of the cluster", "walnut member list -w table"],
  "member add": [
    "Add a member to the cluster",
    "walnut member add m4 --peer-urls=http://10.0.0.4:2380",
    "walnut member add m4 --peer-urls=http://10.0.0.4:2380 --learner",
  ],
  "member remove": ["Remove a member from the cluster", "walnut member remove 8e9e05c52164694d"],
  "member update": [
    "Change the peer URLs of a member",
    "walnut member update 8e9e05c52164694d --peer-urls=http://10.0.0.9:2380",
  ],
  "member promote": ["Promote a learner to a voting member", "walnut member promote 8e9e05c52164694d"],
  migrate: [
    "Change the storage version in the data directory of a stopped member",
    "walnut migrate --data-dir=default.etcd --target-version=3.5",
  ],
  "move-leader": ["Transfer leadership to another member", "walnut move-leader 8e9e05c52164694d"],
  open: [
    "Browse a data directory or a running server in a local web browser",
    "walnut open default.etcd",
    "walnut open --endpoints=http://127.0.0.1:2379 --browser",
  ],
  options: ["Show the flags shared by all commands that connect to a server", "walnut options"],
  put: ["Store a value under a key", "walnut put greeting hello", "walnut put config < config.json"],
  recover: [
    "Write a snapshot of the database as it was at an earlier point, from a backup or a data directory",
    'walnut recover s3://bucket/prod --to="2026-12-21 14:02" -o before.db',
    "walnut recover default.etcd --before=1419 -o before.db         # the state before the request of entry 1419",
  ],
  role: ["Manage roles and their permissions"],
  "role add": ["Add a role", "walnut role add reader"],
  "role delete": ["Delete a role", "walnut role delete reader"],
  "role get": ["Show the permissions of a role", "walnut role get reader"],
  "role list": ["List all roles", "walnut role list"],
  "role grant-permission": [
    "Grant a role a permission on a key or a range of keys",
    "walnut role grant-permission reader read greeting",
    "walnut role grant-permission --prefix reader readwrite app/",
  ],
  "role revoke-permission": [
    "Revoke a role's permission on a key or a range of keys",
    "walnut role revoke-permission reader greeting",
    "walnut role revoke-permission --prefix reader app/",
  ],
  sizes: [
    "Show what fills a database, and what to do about it",
    "walnut sizes default.etcd",
    "walnut sizes --endpoints=http://127.0.0.1:2379 --prefix=/registry/",
  ],
  snapshot: ["Save, restore or describe snapshots"],
  "snapshot save": [
    "Save a snapshot of a member's database to a file, or with - to standard output",
    "walnut snapshot save backup.db",
  ],
  "snapshot restore": [
    "Create the data directory of a new member from a snapshot or a backup",
    "walnut snapshot restore backup.db --data-dir=restored.etcd",
    "walnut snapshot restore s3://bucket/prod --to=14:02 --data-dir=restored.etcd",
  ],
  "snapshot status": [
    "Show the hash, revision and size of a snapshot file",
    "walnut snapshot status backup.db -w table",
  ],
  status: ["Show the status of endpoints; short for `endpoint status`", "walnut status -w table"],
  top: ["Show which clients load a running server", "walnut top --endpoints=http://127.0.0.1:2379 --cluster"],
  txn: [
    "Run a transaction that is read from standard input",
    "walnut txn --interactive",
    "walnut txn < transaction.txt",
  ],
  undo: [
    "List the keys that requests deleted or overwrote, and restore them in a running cluster",
    "walnut undo default.etcd --from=rev:880 --to=rev:957 --endpoints=127.0.0.1:2379",
    "walnut undo /var/lib/etcd --namespace=shop    # only lists what a deleted Kubernetes namespace had",
  ],
  user: ["Manage users and their roles"],
  "user add": ["Add a user", "walnut user add alice", "walnut user add alice --no-password"],
  "user delete": ["Delete a user", "walnut user delete alice"],
  "user get": ["Show the roles of a user", "walnut user get alice", "walnut user get alice --detail"],
  "user list": ["List all users", "walnut user list"],
  "user passwd": ["Change the password of a user", "walnut user passwd alice"],
  "user grant-role": ["Grant a role to a user", "walnut user grant-role alice reader"],
  "user revoke-role": ["Revoke a role from a user", "walnut user revoke-role alice reader"],
  version: ["Show the version of Walnut and of the etcd API", "walnut version", "walnut version --cluster"],
  wal: ["Verify, print or repair the write-ahead log in a data directory"],
  "wal verify": ["Check a whole log as strictly as a server does; changes nothing", "walnut wal verify default.etcd"],
  "wal dump": [
    "Print a line for each record: segment, offset, kind, term, index, request",
    "walnut wal dump default.etcd",
    "walnut wal dump default.etcd --from=100 --to=120 --json",
  ],
  "wal repair": [
    "Remove a torn record from the end of a log, as the next start would; keeps a copy of the segment as NAME.wal.broken",
    "walnut wal repair default.etcd",
  ],
  watch: [
    "Watch keys for changes",
    "walnut watch greeting",
    "walnut watch --prefix app/ -- sh -c 'echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY'",
  ],
};

const GROUP_EXAMPLES = 2;

/** @param path the words of a command or of a group, such as `member add` */
export function describeCommand(path: string): CommandDescription {
  const [summary, ...examples] = DESCRIPTIONS[path] ?? ([""] as const);
  if (examples.length > 0) return { summary, examples };
  const inGroup = Object.entries(DESCRIPTIONS).filter(([each]) => each.startsWith(`${path} `));
  return { summary, examples: inGroup.slice(0, GROUP_EXAMPLES).map(([, [, example]]) => example!) };
}

/** The end of a command's help, without the last line's end. */
export function examplesText(path: string): string {
  const { examples } = describeCommand(path);
  if (examples.length === 0) return "";
  return ["", examples.length === 1 ? "Example:" : "Examples:", ...examples.map((line) => `  ${line}`)].join("\n");
}

/** The parser's heading for options without a group. */
const OWN_OPTIONS = "Options:";

/** How the parser formats the help: without empty defaults, and without the arguments in a list of commands. */
export const HELP_FORMAT = {
  optionDescription: ({ description, defaultValue }: Option): string =>
    [undefined, false, ""].includes(defaultValue as undefined | false | "")
      ? description
      : `${description} (default ${String(defaultValue)})`,
  subcommandTerm: (command: Command): string => command.name(),
  /** The command's own options come first, also when it has none but `--help`. */
  groupItems: <Item extends Command | Option>(
    all: Item[],
    visible: Item[],
    groupOf: (item: Item) => string,
  ): Map<string, Item[]> => {
    const groups = new Help().groupItems(all, visible, groupOf);
    const own = groups.get(OWN_OPTIONS);
    return own === undefined ? groups : new Map([[OWN_OPTIONS, own], ...groups]);
  },
};
