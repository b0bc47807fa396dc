/** The names of `doctor`'s checks of a running cluster. `judge-cluster.ts` has the check for each. */

/** The checks, in the order of a report. */
export const CHECK_NAMES = [
  "quorum",
  "members",
  "leader",
  "incidents",
  "lag",
  "learners",
  "alarms",
  "size",
  "reclaimable",
  "quotas",
  "hashes",
  "versions",
  "certificates",
  "peer-certificates",
  "authorities",
  "folder",
  "permissions",
  "disks",
  "load",
  "timeouts",
  "autopilot",
  "backup",
] as const;

export type CheckName = (typeof CHECK_NAMES)[number];
