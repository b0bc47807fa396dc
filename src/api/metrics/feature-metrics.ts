/** `etcd_server_feature_enabled`: the feature gates of the server version, and whether each is enabled. */
import type { ShownFeature } from "../../versions/index.js";
import { Family, Sample } from "./registry.js";

/** The options that feature gates set. All other gates are shown with their default. */
export interface FeatureOptions {
  readonly compactHashCheckMs?: number | undefined;
  readonly initialCorruptCheck?: boolean | undefined;
  readonly leaseCheckpoint?: boolean | undefined;
  readonly leaseCheckpointPersist?: boolean | undefined;
  readonly stopServiceOnDefragmentation?: boolean | undefined;
}

/** Made for each scrape, because the gates change with the version. */
export function featureFamily(features: readonly ShownFeature[], options: FeatureOptions): Family {
  const settings: Readonly<Record<string, boolean | undefined>> = {
    CompactHashCheck: (options.compactHashCheckMs ?? 0) > 0,
    InitialCorruptCheck: options.initialCorruptCheck,
    LeaseCheckpoint: options.leaseCheckpoint,
    LeaseCheckpointPersist: options.leaseCheckpointPersist,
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
  for (const { name, stage, isEnabled } of features) {
    family.with({ name, stage }).value = Number(settings[name] ?? isEnabled);
  }
  return family;
}
