/** Facts of a healthy cluster of m1, m2 and m3, which tests change. */
import type {
  Histogram,
  MemberFacts,
  MemberState,
  AutopilotFacts,
} from "../../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "../cluster-facts.ts";

/** Changes of one member; `down` for one that does not respond. */
export type MemberChange =
  | "down"
  | (Partial<MemberState> & { readonly member?: Partial<MemberFacts> });

/** Durations of which some took a second, and the others a millisecond. */
export function histogram(count: number, slow = 0): Histogram {
  const bounds = [1, 128, 256, 1024];
  return {
    count,
    buckets: bounds.map((upToMs) => ({ upToMs, count: upToMs < 1000 ? count - slow : count })),
  };
}

/** A member for each change: the first is m1 with the ID `a1`, and leads. */
export function sampleFacts(
  changes: readonly MemberChange[],
  more: Partial<ClusterFacts> = {},
): ClusterFacts {
  return {
    time: "2030-06-01T00:00:00Z",
    endpoints: ["http://m1:2379"],
    skipped: [],
    clusterId: "c1",
    loginProblem: null,
    listProblem: null,
    members: changes.map((change, i) => sampleMember(i + 1, change)),
    strayEndpoints: [],
    committedBefore: 5000,
    certificates: [],
    autopilot: [],
    ...more,
  };
}

/** Autopilot with all parts on a member of `sampleFacts`, with nothing to do. */
export function samplePilot(number: number, more: Partial<AutopilotFacts> = {}): AutopilotFacts {
  const name = `m${number}`;
  const place = { endpoint: `http://${name}:2379`, memberId: `a${number}` };
  return {
    name,
    ...place,
    parts: ["space", "members", "repair"],
    isServing: true,
    actions: [],
    waits: [],
    ...more,
  };
}

function sampleMember(number: number, change: MemberChange): MemberFacts {
  const name = `m${number}`;
  const endpoint = `http://${name}:2379`;
  const listed = {
    id: `a${number}`,
    name,
    peerUrls: [`https://${name}:2380`],
    clientUrls: [endpoint],
    isLearner: false,
  };
  if (change === "down") {
    return {
      ...listed,
      state: { unknown: `${endpoint}: connection refused`, connection: "refused" },
    };
  }
  const { member, ...changed } = change;
  const state: MemberState = {
    endpoint,
    version: "3.5.30",
    walnutVersion: null,
    hasLeader: true,
    isLeader: number === 1,
    commitIndex: 5000,
    appliedIndex: 5000,
    revision: 400,
    isSteady: true,
    read: { failure: null },
    dbBytes: 10e6,
    dbBytesInUse: 9e6,
    quota: { bytes: 2e9 },
    compactRevision: 300,
    alarms: [],
    v2Requests: 0,
    switchWarnings: [],
    isStalled: false,
    replication: { stuckSeconds: 0, steppedDownAt: 0 },
    pagesProblem: null,
    connectedPeers: [],
    disk: { logSyncs: histogram(1000), commits: histogram(1000) },
    load: { failedWrites: 0, recent: null, files: { open: 30, max: 1024 } },
    timeouts: null,
    certificates: [],
    quotaLines: [],
    hash: { value: 7, revision: 400, compactRevision: 300 },
    backup: null,
    security: null,
    host: {
      peerUrls: listed.peerUrls,
      space: [{ part: "log", freeBytes: 9e9, neededBytes: 64e6, canCreateFiles: true }],
      rejectedPeers: [],
    },
    quotas: null,
    events: null,
    run: null,
    servesAnybody: false,
    ...changed,
  };
  return { ...listed, state, ...member };
}
