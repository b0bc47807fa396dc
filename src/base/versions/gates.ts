/**
 * The feature gates of etcd 3.6 and 3.7. Walnut accepts and obeys each gate in every server
 * version. Only the metrics depend on the version: they list the gates that this version of etcd
 * has.
 */
import { isOlderVersion } from "./compare.ts";
import type { EtcdVersion } from "./server.ts";

interface FeatureGate {
  /** An alpha gate is off by default, a beta gate is on. */
  readonly stage: "alpha" | "beta";
  readonly since: EtcdVersion;
}

export const FEATURE_GATES = {
  InitialCorruptCheck: { stage: "alpha", since: "3.6" },
  CompactHashCheck: { stage: "alpha", since: "3.6" },
  LeaseCheckpoint: { stage: "alpha", since: "3.6" },
  LeaseCheckpointPersist: { stage: "alpha", since: "3.6" },
  StopGRPCServiceOnDefrag: { stage: "alpha", since: "3.6" },
  SetMemberLocalAddr: { stage: "alpha", since: "3.6" },
  PriorityRequest: { stage: "alpha", since: "3.7" },
  TxnModeWriteWithSharedBuffer: { stage: "beta", since: "3.6" },
  FastLeaseKeepAlive: { stage: "beta", since: "3.7" },
} as const satisfies Readonly<Record<string, FeatureGate>>;

export type GateName = keyof typeof FEATURE_GATES;

export const GATE_NAMES = Object.keys(FEATURE_GATES) as readonly GateName[];

/**
 * The special gate of each stage. It sets all gates of its stage that are not set by their own
 * name.
 */
export const ALL_OF_STAGE = { alpha: "AllAlpha", beta: "AllBeta" } as const;

export function isOnByDefault(name: GateName): boolean {
  return FEATURE_GATES[name].stage === "beta";
}

export function gatesOf(version: EtcdVersion): GateName[] {
  return GATE_NAMES.filter((name) => !isOlderVersion(version, FEATURE_GATES[name].since));
}
