/**
 * Completes the state of each member for `walnut doctor`. Each member has had a "visit" already:
 * the first requests to its endpoint (`readers/cluster/probe/endpoint-probe.ts`), which include a
 * "sample" of its progress (`readers/cluster/probe/sample.ts`).
 *
 * The visits took place in two rounds, and may have waited for an election. So the members are
 * sampled again, now all at the same time, and their hashes are read at one common revision.
 */
import {
  isKnown,
  type KeysHash,
  type MemberState,
  type Unknown,
} from "../../../../readers/cluster/facts.ts";
import type { Visit } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import { measurementsOf, NOT_IN_METRICS } from "./measurements.ts";
import type { Sample } from "../../../../readers/cluster/probe/sample.ts";

/** A member that has responded twice. */
interface SampledMember {
  readonly visit: Visit;
  /** The second sample. The first sample is part of `visit`. */
  readonly latest: Sample;
}

/** Returns the state for each visit, in the same order. It takes at most four timeouts. */
export async function readStates(
  visits: readonly (Visit | Unknown)[],
  wantsHashes: boolean,
): Promise<(MemberState | Unknown)[]> {
  const members = await Promise.all(visits.map(sampleAgain));
  const voters = members.filter(isKnown).filter(({ latest }) => !latest.isLearner);

  // The hashes are not awaited here, so that the alarms are read at the same time.
  const pendingHashes = readHashes(wantsHashes ? voters : []);
  return Promise.all(
    members.map(async (member) => {
      if (!isKnown(member)) return member;
      const alarms = member.latest.alarms ?? (await member.visit.probe.alarms());
      const hash = (await pendingHashes).get(member) ?? { unknown: "not asked for" };
      return stateOf(member, alarms, hash);
    }),
  );
}

async function sampleAgain(visit: Visit | Unknown): Promise<SampledMember | Unknown> {
  if (!isKnown(visit)) return visit;
  const latest = await visit.probe.sample();
  if (!isKnown(latest)) return latest;
  if (latest.id === visit.sample.id) return { visit, latest };
  return {
    unknown: `${visit.probe.endpoint}: different members respond, as behind a load balancer`,
  };
}

/**
 * Reads the hash of each voter at a revision that all of them have. A write or a compaction can
 * spoil the first attempt, and then there is one more.
 */
async function readHashes(
  voters: readonly SampledMember[],
): Promise<ReadonlyMap<SampledMember, KeysHash | Unknown>> {
  const hashAll = (revision: number): Promise<(KeysHash | Unknown)[]> =>
    Promise.all(voters.map(({ visit }) => visit.probe.hash(revision)));

  // Voters at the same revision are asked for their newest revision, with the number 0. If they
  // have compacted at that revision, etcd may reject a request that names it.
  const revisions = voters.map(({ latest }) => latest.revision);
  const haveSameRevision = new Set(revisions).size <= 1;
  let hashes = await hashAll(haveSameRevision ? 0 : Math.min(...revisions));

  const knownHashes = hashes.filter(isKnown);
  const hashedRanges = new Set(
    knownHashes.map(({ revision, compactRevision }) => `${compactRevision}-${revision}`),
  );
  const wasCompacted = hashes.some(
    (hash) => !isKnown(hash) && hash.unknown.endsWith("has been compacted"),
  );
  if (wasCompacted) {
    hashes = await hashAll(Math.max(...revisions));
  } else if (hashedRanges.size > 1) {
    hashes = await hashAll(Math.min(...knownHashes.map(({ revision }) => revision)));
  }
  return new Map(voters.map((voter, i) => [voter, hashes[i]!]));
}

/**
 * Combines a member's latest sample with the metrics of its visit, and with its pages, which are
 * Walnut's JSON reports under `/walnut/`. `MemberState` explains each field.
 */
function stateOf(
  { visit, latest }: SampledMember,
  alarms: MemberState["alarms"],
  hash: MemberState["hash"],
): MemberState {
  const { probe, metrics: metricsOrUnknown, sample: earlier, list: _list, ...pages } = visit;
  const {
    id: _id,
    clusterId: _clusterId,
    isLearner: _isLearner,
    quotaBytes: _quotaBytes,
    ...status
  } = latest;
  const metrics = isKnown(metricsOrUnknown) ? metricsOrUnknown : undefined;
  const startSeconds = metrics?.value("process_start_time_seconds");
  const leaders = metrics?.value("etcd_server_leader_changes_seen_total");
  const knowsRun = startSeconds !== undefined && leaders !== undefined;

  return {
    ...status,
    ...pages,
    endpoint: probe.endpoint,
    walnutVersion: metrics?.walnutVersion ?? null,
    isSteady: isSteady(earlier, latest),
    quota: backendQuotaOf(latest, metricsOrUnknown),
    compactRevision: metrics?.value("etcd_debugging_mvcc_compact_revision") ?? null,
    alarms,
    replication: {
      stuckSeconds: metrics?.value("walnut_replication_stuck_seconds") ?? 0,
      steppedDownAt: metrics?.value("walnut_replication_step_down_timestamp_seconds") ?? 0,
    },
    pagesProblem: isKnown(metricsOrUnknown) ? null : metricsOrUnknown.unknown,
    connectedPeers: metrics?.activeLabelValues("etcd_network_active_peers", "Remote") ?? [],
    ...measurementsOf(metricsOrUnknown),
    hash,
    run: knowsRun ? { startedAt: startSeconds * 1000, leaders } : null,
    servesAnybody: probe.servesAnybody,
    switchWarnings: metrics?.activeLabelValues("walnut_switch_warning", "code") ?? [],
    v2Requests: metrics?.sum("etcd_http_received_total", "method") ?? 0,
  };
}

/** Whether the member has applied all committed entries, and has not moved between two samples. */
function isSteady(earlier: Sample, latest: Sample): boolean {
  // Only a status is exact, because etcd updates its metrics later. The metrics have no cluster ID.
  const areFromStatus = earlier.clusterId !== null && latest.clusterId !== null;
  return (
    areFromStatus &&
    latest.commitIndex === latest.appliedIndex &&
    earlier.appliedIndex === latest.appliedIndex &&
    earlier.revision === latest.revision
  );
}

/** Takes the quota of `db` from the status, or else from the metrics. A negative quota means none. */
function backendQuotaOf({ quotaBytes }: Sample, metrics: Visit["metrics"]): MemberState["quota"] {
  if (quotaBytes !== undefined) return { bytes: Math.max(0, quotaBytes) };
  if (!isKnown(metrics)) return metrics;
  const bytes = metrics.value("etcd_server_quota_backend_bytes");
  return bytes === undefined ? NOT_IN_METRICS : { bytes: Math.max(0, bytes) };
}
