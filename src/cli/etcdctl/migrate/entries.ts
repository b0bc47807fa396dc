/** The command table's entries for `check v2store` and `migrate`, with flags and help. */
import { ETCD_VERSIONS } from "../../../base/versions/server.ts";
import type { Entry, Command } from "../../command/command.ts";
import { LOCK_WAIT } from "../../command/shared-flags.ts";

export const MIGRATE_ENTRY = {
  summary: "Change the storage version in the data directory of a stopped member",
  examples: ["walnut migrate --data-dir=default.etcd --target-version=3.5"],
  usage: "--data-dir <dir> --target-version <X.Y> [options]",
  flags: {
    ...LOCK_WAIT,
    "--data-dir <dir>": "path of the data directory of a stopped member",
    "--target-version <X.Y>": {
      help: "storage version to convert to: 3.5 or later",
      suggestions: ETCD_VERSIONS,
    },
    "--force":
      "store the version even if the conversion is rejected; a member may then fail to start",
  },
  isOffline: () => true,
  load: async () => (await import("./migrate.ts")).migrate,
} as const satisfies Entry;

export const CHECK_V2STORE_ENTRY = {
  summary: "Check that a data directory has no data of the v2 API, before an upgrade to etcd 3.6",
  examples: ["walnut check v2store --data-dir=default.etcd"],
  usage: "--data-dir <dir> [options]",
  flags: {
    "--data-dir <dir>": "path of the data directory",
    "--wal-dir <dir>": "path of a separate directory of the write-ahead log",
  },
  isOffline: () => true,
  load: async () => (await import("./check-v2store.ts")).checkV2Store,
} as const satisfies Command;
