/**
 * The hooks through which the caller of `Member.start` follows and influences the start.
 * `MemberHooks` in `member.ts` combines them, and `prepareBoot` derives the hooks of `boot`.
 */
import { invariant } from "../../base/errors.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { SwitchWarning } from "../../base/versions/switch-warnings.ts";
import { OperationCounts } from "../../storage/mvcc/operation-counts.ts";
import type { Credentials } from "../auth/credentials.ts";
import type { ClusterView } from "./cluster/reconfiguration.ts";
import type { AbortSignalLike } from "./contract.ts";
import type { Metrics } from "./metrics.ts";
import type { MemberOptions } from "./options.ts";
import type { BootHooks, BootProgress } from "./start/booted.ts";
import { recordCompaction, storageTimings } from "./start/storage-timings.ts";
import { openTables, type Tables } from "./tables/tables.ts";

/**
 * The number of election timeouts between two calls of `onWaiting`. A start in a healthy cluster
 * takes at most two election timeouts.
 */
export const WAITING_ELECTIONS = 5;

/**
 * The caller's hooks and settings for the time after the boot, when the member's files are open and
 * it waits for its cluster.
 */
export interface StartControl {
  /**
   * Cancels the start, which then rejects with the signal's reason. The boot is completed first,
   * because its checks must not be cut short.
   */
  readonly signal?: (AbortSignalLike & { throwIfAborted(): void }) | undefined;
  /** Called at intervals while the start waits for the cluster. */
  readonly onWaiting?: (view: ClusterView) => void;
  /**
   * If the cluster has never had authentication, the start enables it, with this password for root.
   * The password is not in `MemberOptions`, so that nothing stores or logs it.
   */
  readonly initialRootPassword?: string | undefined;
  /** Returns the warnings that the process has logged about its settings, for the metrics. */
  readonly settingWarnings?: (() => readonly SwitchWarning[]) | undefined;
}

/** The hooks that are passed on to `boot`. `BootHooks` describes them. */
export interface CallerBootHooks extends Pick<
  BootHooks,
  "identify" | "checkBootstrap" | "bumpRevision"
> {
  readonly onBootProgress?: (progress: BootProgress) => void;
}

export interface BootHooksDependencies {
  readonly platform: Platform;
  readonly options: MemberOptions;
  readonly metrics: Metrics;
  readonly credentials: Credentials;
  /** Called if `db` fails in the background, during the boot or at any time after it. */
  readonly onBackendFailure: (error: Error) => void;
}

/** The hooks for one call of `boot`, and the tables that `boot` reads through them. */
export interface PreparedBoot {
  readonly bootHooks: BootHooks;
  /** Returns the tables. Call it only after `boot` has succeeded. */
  openedTables(): Tables;
}

/** Completes the caller's hooks with the member's own, which open and close the tables in `db`. */
export function prepareBoot(
  dependencies: BootHooksDependencies,
  hooks: CallerBootHooks,
): PreparedBoot {
  const { platform, options, metrics, credentials, onBackendFailure } = dependencies;
  let tables: Tables | undefined;

  const bootHooks: BootHooks = {
    onBackendFailure,
    openTables: async (backend) => {
      tables = await openTables(
        platform,
        options,
        backend,
        credentials.tokens,
        ({ revisions }) =>
          hooks.onBootProgress?.({ phase: "keys", done: revisions, total: undefined }),
        (compaction) => recordCompaction(platform.clock, metrics, compaction),
        new OperationCounts(),
      );
    },
    closeTables: async () => tables?.store.close(),
    timings: storageTimings(metrics, platform.clock),
    onProgress: hooks.onBootProgress,
    bumpRevision: hooks.bumpRevision,
    identify: hooks.identify,
    checkBootstrap: hooks.checkBootstrap,
  };

  function openedTables(): Tables {
    invariant(tables !== undefined, "boot opens the tables");
    return tables;
  }
  return { bootHooks, openedTables };
}
