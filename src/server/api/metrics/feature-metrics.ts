/**
 * The metric `etcd_server_feature_enabled`. It lists the feature gates of the etcd version that the
 * member acts as, and says whether each is enabled.
 */
import {
  ALL_OF_STAGE,
  FEATURE_GATES,
  type GateName,
  gatesOf,
  isOnByDefault,
} from "../../../base/versions/gates.ts";
import type { EtcdVersion } from "../../../base/versions/server.ts";
import { Family, Sample } from "./registry.ts";

/** The options that correspond to a feature gate. Any other gate is shown with its default. */
export interface FeatureOptions {
  readonly compactHashCheckMs?: number | undefined;
  readonly initialCorruptCheck?: boolean | undefined;
  readonly leaseCheckpoint?: boolean | undefined;
  readonly leaseCheckpointPersist?: boolean | undefined;
  readonly prioritizeRevocations?: boolean | undefined;
  readonly dialFromAdvertisedAddress?: boolean | undefined;
  readonly stopServiceOnDefragmentation?: boolean | undefined;
}

/** Builds the metric. Each scrape builds it anew, because the gates change with the version. */
export function featureFamily(version: EtcdVersion, options: FeatureOptions): Family {
  const configuredGates: Readonly<Partial<Record<GateName, boolean | undefined>>> = {
    CompactHashCheck: (options.compactHashCheckMs ?? 0) > 0,
    InitialCorruptCheck: options.initialCorruptCheck,
    LeaseCheckpoint: options.leaseCheckpoint,
    LeaseCheckpointPersist: options.leaseCheckpointPersist,
    PriorityRequest: options.prioritizeRevocations,
    SetMemberLocalAddr: options.dialFromAdvertisedAddress,
    StopGRPCServiceOnDefrag: options.stopServiceOnDefragmentation,
  };
  const family = new Family(
    {
      name: "etcd_server_feature_enabled",
      kind: "gauge",
      help: "Whether a feature gate is enabled: 1, or 0.",
      labels: ["name", "stage"],
    },
    () => new Sample(),
  );

  for (const name of gatesOf(version)) {
    const { stage } = FEATURE_GATES[name];
    const stageLabel = stage.toUpperCase();
    const isEnabled = configuredGates[name] ?? isOnByDefault(name);
    family.with({ name, stage: stageLabel }).value = isEnabled ? 1 : 0;

    // Each stage also has a gate that switches all its gates, such as `AllAlpha`. It is shown as
    // off.
    family.with({ name: ALL_OF_STAGE[stage], stage: stageLabel }).value = 0;
  }
  return family;
}
