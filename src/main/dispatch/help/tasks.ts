/**
 * The content of the help pages that begin with what a user wants to do, and name the command for
 * it. `pages.ts` lays them out.
 */

/** Something that a user wants to do, and the command line that does it. */
export type Task = readonly [task: string, command: string];

/** The section "To set up" of the overview. */
export const SET_UP: readonly Task[] = [
  ["a secure cluster", "walnut init prod m1=HOST m2=HOST m3=HOST"],
  ["a switch from etcd", "walnut check switch"],
  ["a continuous backup", "walnut help backup"],
];

/**
 * The section "When something is wrong" of the overview. Its commands also work on the data
 * directory of an etcd server.
 */
export const MISHAPS: readonly Task[] = [
  ["a member does not start", "walnut doctor DIR"],
  ["no quorum, or a slow cluster", "walnut doctor --endpoints URL"],
  ["a key is gone, or was changed", "walnut history DIR KEY, then walnut undo"],
  ["who did this?", "walnut log DIR"],
  ["the database is full", "walnut sizes --endpoints URL"],
  ["you need yesterday's state", "walnut help restore"],
];

/** The page `walnut help backup`. */
export const BACKUP: readonly Task[] = [
  [
    "Set up a new cluster with a continuous, encrypted backup. The URL is s3://bucket/prefix, or file:///path for a directory that exists",
    "walnut init prod m1=HOST m2=HOST m3=HOST --backup-url s3://bucket/prod",
  ],
  [
    "For an existing cluster, add these flags on every member. `age-keygen -o backup.key` makes the key",
    "walnut --backup-url s3://bucket/prod --backup-identity-file backup.key",
  ],
  [
    "Back up an etcd server continuously, from its machine",
    "walnut archive run /var/lib/etcd --to s3://bucket/prod --backup-identity-file backup.key",
  ],
  [
    "Test a backup, and list the times that it can restore",
    "walnut archive verify s3://bucket/prod --backup-identity-file backup.key",
  ],
  ["Save a single snapshot of a running member", "walnut snapshot save backup.db"],
  ["Get data back", "walnut help restore"],
];

/** The page `walnut help restore`. */
export const RESTORE: readonly Task[] = [
  [
    "Write an earlier state to a snapshot file, from a backup or a data directory. The cluster is not changed. For an encrypted backup, add --cluster-dir or --backup-identity-file",
    'walnut recover s3://bucket/prod --to "2026-12-21 14:02" -o before.db',
  ],
  ["Read the keys in that file", "walnut export before.db --prefix app/"],
  [
    "Put deleted or overwritten keys back into the running cluster. Without --endpoints, the command only lists them",
    "walnut undo /var/lib/etcd --from 14:02 --to 14:05 --endpoints URL",
  ],
  [
    "Take the whole cluster back to an earlier time. Stop all members and move their data directories aside. Then run this for each member, with its --name and your --cluster-dir (or --initial-cluster and --initial-advertise-peer-urls)",
    "walnut snapshot restore s3://bucket/prod --to 14:02 --data-dir DIR",
  ],
  [
    "Make a copy for a drill or for staging, which cannot disturb the cluster or its backup. With --cluster-dir, the backup's URL can be left out",
    "walnut snapshot restore --copy --cluster-dir prod --data-dir drill",
  ],
  [
    "Create a data directory from a snapshot file",
    "walnut snapshot restore backup.db --data-dir DIR",
  ],
  [
    "If all disks are lost, start the members as before. They restore the newest state if they have --autopilot, --backup-url and the backup's key, as they do after `walnut init --backup-url`",
    "walnut --cluster-dir prod --name m1",
  ],
  [
    "If the quorum is lost but a member survives, you need no backup. This command prints the steps",
    "walnut doctor --endpoints URL",
  ],
];
