/**
 * How flags depend on the server version. Walnut always accepts the flags and values of all
 * versions, so only defaults and warnings differ.
 */
import type { EtcdVersion } from "./server.ts";

export interface FlagBehaviour {
  /** Default of `--v2-deprecation`. */
  readonly v2Deprecation: string;
  /** Default of `--discovery-fallback`. */
  readonly discoveryFallback: string;
  /** Whether a flag that begins with `experimental-` causes a warning that names its successor. */
  readonly warnsOfFormerNames: boolean;
  /** etcd's warnings for other deprecated flags, by the name of the flag. */
  readonly deprecations: Readonly<Record<string, string>>;
}

const V3_5: FlagBehaviour = {
  v2Deprecation: "not-yet",
  discoveryFallback: "proxy",
  warnsOfFormerNames: false,
  deprecations: {},
};

const V3_6: FlagBehaviour = {
  v2Deprecation: "write-only",
  discoveryFallback: "exit",
  warnsOfFormerNames: true,
  deprecations: {
    "max-snapshots": "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    "v2-deprecation": "--v2-deprecation is deprecated and scheduled for removal in v3.8.",
  },
};

export const FLAG_BEHAVIOURS: Readonly<Record<EtcdVersion, FlagBehaviour>> = {
  "3.5": V3_5,
  "3.6": V3_6,
  "3.7": V3_6,
};
