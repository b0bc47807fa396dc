/** Converts flags to those options of the member that need more than a copy of a flag's value. */
import {
  type InitialClusterItem,
  parseInitialCluster,
} from "../../../base/addresses/initial-cluster.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import { mebibytes } from "../../../base/units.ts";
import { defaultOptions, type MemberOptions } from "../../../server/member/options.ts";
import { emulatedVersion } from "../../environment/emulated-version.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import type { DiscoveryService } from "../discovery/settings.ts";
import type { ResolvedGates } from "../feature-gates.ts";
import { flagDescription } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";
import { autoCompactionOf } from "./compaction-settings.ts";
import { nameAsGiven } from "./former-names.ts";
import { parseUrls, urlsOf } from "./url-settings.ts";

/** What `settingsOf` has derived from the flags before it builds the options of the member. */
interface DerivedSettings {
  /** The flags under the names that the user has written, which errors repeat. */
  readonly asGiven: GivenFlags;
  readonly gates: ResolvedGates;
  readonly dataDir: string;
  /** The peer URLs that this member advertises. */
  readonly peerUrls: readonly string[];
  readonly discoveryService: DiscoveryService | undefined;
}

/**
 * Returns the options of the member. The options that the flag table sets directly still have their
 * defaults.
 *
 * @throws ArgumentError
 */
export function memberOptionsOf(given: GivenFlags, derived: DerivedSettings): MemberOptions {
  const { gates, dataDir, peerUrls, discoveryService } = derived;
  const { text, path, number, duration } = valuesOf(given);
  const defaults = defaultOptions(dataDir);

  return {
    ...defaults,
    emulate: emulatedVersion(text("emulate")),
    walDir: path("wal-dir"),
    prefixQuotaFile: path("prefix-quota-file"),

    initialAdvertisePeerUrls: peerUrls,
    advertiseClientUrls: urlsOf(given, "advertise-client-urls", "advertise"),
    initialCluster: initialMembersOf(given, derived),
    initialClusterState: text("initial-cluster-state") === "existing" ? "existing" : "new",
    initialClusterToken: discoveryService?.token ?? text("initial-cluster-token"),

    snapshotCount: maybePositive(number("snapshot-count")) ?? defaults.snapshotCount,
    catchUpEntries: maybePositive(number("snapshot-catchup-entries")) ?? defaults.catchUpEntries,
    batchIntervalMs: maybePositive(duration("backend-batch-interval")) ?? defaults.batchIntervalMs,
    batchWritesMax: maybePositive(number("backend-batch-limit")) ?? defaults.batchWritesMax,

    autoCompaction: autoCompactionOf(
      text("auto-compaction-mode"),
      text("auto-compaction-retention"),
    ),
    compactionBatchMax:
      maybePositive(number("compaction-batch-limit")) ?? defaults.compactionBatchMax,
    compactionPauseMs:
      maybePositive(duration("compaction-sleep-interval")) ?? defaults.compactionPauseMs,

    initialCorruptCheck: gates.InitialCorruptCheck,
    leaseCheckpoint: gates.LeaseCheckpoint,
    leaseCheckpointPersist: gates.LeaseCheckpointPersist,
    prioritizeRevocations: gates.PriorityRequest,

    corruptCheckMs: Math.max(0, duration("corrupt-check-time")),
    bootDefragmentBytes: mebibytes(number("bootstrap-defrag-threshold-megabytes")),
    compactHashCheckMs: compactHashCheckMsOf(duration("compact-hash-check-time"), derived),
    downgradeCheckMs: Math.max(0, duration("downgrade-check-time")),
    watchProgressMs:
      maybePositive(duration("watch-progress-notify-interval")) ?? defaults.watchProgressMs,
  };
}

/** Returns undefined for 0 and for negative values, for which etcd uses its default. */
function maybePositive(value: number): number | undefined {
  return value > 0 ? value : undefined;
}

/**
 * Returns the interval of the compaction hash check, or 0 if the check is disabled. As in etcd, an
 * interval of 0 or less is rejected even then.
 */
function compactHashCheckMsOf(intervalMs: number, { asGiven, gates }: DerivedSettings): number {
  if (intervalMs <= 0) {
    const flag = nameAsGiven(asGiven, "compact-hash-check-time");
    rejectFlag(`--${flag} must be >0 (set to ${formatDuration(intervalMs)})`);
  }
  return gates.CompactHashCheck ? intervalMs : 0;
}

/** Returns the peer URLs of the initial members by name. By default, this member is alone. */
function initialMembersOf(
  given: GivenFlags,
  { peerUrls, discoveryService }: DerivedSettings,
): Map<string, readonly string[]> {
  const name = valuesOf(given).text("name");
  // The discovery service supplies the other members later.
  if (discoveryService !== undefined) return new Map([[name, peerUrls]]);

  const list = given.get("initial-cluster");
  if (list !== undefined) return parseInitialCluster(list, checkClusterEntry);

  // As in etcd, a member with the default name gets the default peer URL, whatever it advertises.
  const hasDefaultName = name === flagDescription("name").default;
  const defaultPeerUrl = flagDescription("initial-advertise-peer-urls").default;
  return new Map([[name, hasDefaultName ? [defaultPeerUrl] : peerUrls]]);
}

/**
 * Checks one `name=URL` of `--initial-cluster`, and returns it without surrounding spaces. Returns
 * undefined for a blank entry.
 */
function checkClusterEntry(
  { name, url }: InitialClusterItem,
  text: string,
): InitialClusterItem | undefined {
  if (text.trim() === "") return undefined;
  if (text.indexOf("=") <= 0) rejectFlag(`--initial-cluster: "${text}" is not name=URL`);
  return { name: name.trim(), url: parseUrls(url, "initial-cluster", "advertise")[0]! };
}
