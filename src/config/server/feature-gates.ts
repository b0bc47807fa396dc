/**
 * Parses the value of `--feature-gates`, which is `NAME=true,NAME=false`, and writes its help.
 * `base/versions/gates.ts` lists the gates, with their stages and defaults.
 */
import { parseGoBoolean } from "../../base/go/go-values.ts";
import {
  ALL_OF_STAGE,
  FEATURE_GATES,
  GATE_NAMES,
  type GateName,
  isOnByDefault,
} from "../../base/versions/gates.ts";

/** What each gate enables. A gate that only selects a code path inside etcd has no text. */
const GATE_HELP: Readonly<Record<GateName, string | undefined>> = {
  InitialCorruptCheck: "check for data corruption against the other members before serving clients",
  CompactHashCheck: "let the leader compare the hashes that the members compute at each compaction",
  LeaseCheckpoint:
    "replicate the remaining TTL of long-lived leases, so that a leader change does not reset it",
  LeaseCheckpointPersist:
    "store that TTL in the database file, so that it survives a restart of all members",
  StopGRPCServiceOnDefrag:
    "report NOT_SERVING in gRPC's health service while the member defragments",
  SetMemberLocalAddr:
    "connect to other members from the IP address in --initial-advertise-peer-urls",
  PriorityRequest:
    "when this member rejects writes because it is overloaded, still accept lease revocations",
  TxnModeWriteWithSharedBuffer: undefined,
  FastLeaseKeepAlive: undefined,
};

/** The gates that are accepted and change nothing. */
export const UNUSED_GATES: readonly GateName[] = GATE_NAMES.filter(
  (name) => GATE_HELP[name] === undefined,
);

/** All names that `--feature-gates` accepts. */
export const ACCEPTED_GATES: readonly string[] = [...GATE_NAMES, ...Object.values(ALL_OF_STAGE)];

/** The values of the gates that the user has set, which may include `AllAlpha` and `AllBeta`. */
type GivenGates = ReadonlyMap<string, boolean>;

/** Whether each gate is enabled. */
export type ResolvedGates = Readonly<Record<GateName, boolean>>;

type ParsedGates =
  | { readonly kind: "valid"; readonly gates: GivenGates }
  /** `why` begins with etcd's error text. */
  | { readonly kind: "invalid"; readonly why: string };

/** Parses a list of gates. If a gate is repeated, its last value counts. */
export function parseGates(text: string): ParsedGates {
  const gates = new Map<string, boolean>();
  for (const assignment of text.split(",")) {
    if (assignment === "") continue;

    const [name, word] = assignment.split(/=(.*)/s).map((part) => part.trim()) as [string, string?];
    if (word === undefined) {
      return { kind: "invalid", why: `missing bool value for ${name}: write ${name}=true` };
    }
    const value = parseGoBoolean(word);
    if (value === undefined) {
      const why = `invalid value of ${name}=${word}, which must be true or false`;
      return { kind: "invalid", why };
    }
    if (!ACCEPTED_GATES.includes(name)) {
      const why = `unrecognized feature gate: ${name}; the gates are ${ACCEPTED_GATES.join(", ")}`;
      return { kind: "invalid", why };
    }
    gates.set(name, value);
  }
  return { kind: "valid", gates };
}

/** Returns the canonical value of the flag. */
export function formatGates(gates: GivenGates): string {
  return [...gates].map(([name, value]) => `${name}=${value}`).join(",");
}

/**
 * Decides whether each gate is enabled. The gate's own value counts first, then the value for its
 * whole stage, such as `AllAlpha`, and then its default.
 */
export function resolveGates(given: GivenGates): ResolvedGates {
  const entries = GATE_NAMES.map((name) => {
    const stageName = ALL_OF_STAGE[FEATURE_GATES[name].stage];
    const isEnabled = given.get(name) ?? given.get(stageName) ?? isOnByDefault(name);
    return [name, isEnabled] as const;
  });
  return Object.fromEntries(entries) as ResolvedGates;
}

/** Returns the part of the flag's help that lists the gates, with a line for each. */
export function describeGates(): string {
  const usedGates = GATE_NAMES.filter((name) => !UNUSED_GATES.includes(name));
  return [
    "All are disabled by default.",
    ...usedGates.map((name) => `- ${name}: ${GATE_HELP[name]!}.`),
    "- AllAlpha: all of the above.",
    `These other names are accepted and ignored: ${UNUSED_GATES.join(", ")}, AllBeta.`,
  ].join("\n");
}
