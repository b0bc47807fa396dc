/** The feature gates of etcd 3.6 and 3.7, and the syntax of `--feature-gates`: `NAME=true,NAME=false`. */
import { parseGoBoolean } from "./go-values.js";

interface GateDescription {
  /** An alpha gate is off by default, a beta gate is on. */
  readonly stage: "alpha" | "beta";
  /** What the gate enables; undefined for a gate that has no effect here. */
  readonly help?: string;
  /** Why another value than the default has no effect. Undefined where no user can notice the difference. */
  readonly noEffect?: string;
}

const GATES = {
  InitialCorruptCheck: {
    stage: "alpha",
    help: "check for data corruption against the other members before serving clients",
  },
  CompactHashCheck: {
    stage: "alpha",
    help: "let the leader compare the hashes that the members compute at each compaction",
  },
  LeaseCheckpoint: {
    stage: "alpha",
    help: "replicate the remaining TTL of long-lived leases, so that a leader change does not reset it",
  },
  LeaseCheckpointPersist: {
    stage: "alpha",
    help: "store that TTL in the database file, so that it survives a restart of all members",
  },
  StopGRPCServiceOnDefrag: {
    stage: "alpha",
    help: "report NOT_SERVING in gRPC's health service while the member defragments",
  },
  SetMemberLocalAddr: {
    stage: "alpha",
    noEffect:
      "the system chooses the source address of connections to other members; set it in the route (ip route … src ADDRESS)",
  },
  PriorityRequest: {
    stage: "alpha",
    noEffect:
      "a member that is too far behind in applying its log rejects the revocation of a lease like any other write; retry it",
  },
  TxnModeWriteWithSharedBuffer: { stage: "beta" },
  FastLeaseKeepAlive: { stage: "beta" },
} as const satisfies Readonly<Record<string, GateDescription>>;

/** Each sets all gates of its stage that are not set by name. */
const ALL_OF_STAGE = { alpha: "AllAlpha", beta: "AllBeta" } as const;

/** The name of a feature gate. */
export type GateName = keyof typeof GATES;

/** The gates that are set, including `AllAlpha` and `AllBeta`. */
export type GivenGates = ReadonlyMap<string, boolean>;

const GATE_NAMES = Object.keys(GATES) as readonly GateName[];

/** All names that `--feature-gates` accepts. */
export const ACCEPTED_GATES: readonly string[] = [...GATE_NAMES, ...Object.values(ALL_OF_STAGE)];

const gateDescription = (name: GateName): GateDescription => GATES[name];

/** The reasons begin with etcd's texts. Of a repeated gate the last value counts. */
export function parseGates(
  text: string,
): { readonly kind: "valid"; readonly gates: GivenGates } | { readonly kind: "invalid"; readonly why: string } {
  const gates = new Map<string, boolean>();
  for (const pair of text.split(",").filter((part) => part !== "")) {
    const [name, word] = pair.split(/=(.*)/s).map((part) => part.trim()) as [string, string?];
    if (word === undefined) return { kind: "invalid", why: `missing bool value for ${name}: write ${name}=true` };
    const value = parseGoBoolean(word);
    if (value === undefined)
      return { kind: "invalid", why: `invalid value of ${name}=${word}, which must be true or false` };
    if (!ACCEPTED_GATES.includes(name)) {
      return { kind: "invalid", why: `unrecognized feature gate: ${name}; the gates are ${ACCEPTED_GATES.join(", ")}` };
    }
    gates.set(name, value);
  }
  return { kind: "valid", gates };
}

/** The canonical value of the flag. */
export function formatGates(gates: GivenGates): string {
  return [...gates].map(([name, value]) => `${name}=${value}`).join(",");
}

/** Whether each gate is on. */
export function resolveGates(given: GivenGates): Readonly<Record<GateName, boolean>> {
  const entries = GATE_NAMES.map((name) => {
    const { stage } = GATES[name];
    return [name, given.get(name) ?? given.get(ALL_OF_STAGE[stage]) ?? isOnByDefault(name)] as const;
  });
  return Object.fromEntries(entries) as Record<GateName, boolean>;
}

/** The gates that ask for something that Walnut does not do, as `NAME=VALUE`. */
export function gateSettingsWithoutEffect(given: GivenGates): { readonly value: string; readonly reason: string }[] {
  const isOn = resolveGates(given);
  return GATE_NAMES.flatMap((name) => {
    const { noEffect: reason } = gateDescription(name);
    return reason === undefined || isOn[name] === isOnByDefault(name)
      ? []
      : [{ value: `${name}=${isOn[name]}`, reason }];
  });
}

/** For the help of the flag. */
export function describeGates(): string {
  const ignored = GATE_NAMES.filter((name) => gateDescription(name).help === undefined);
  const others = GATE_NAMES.filter((name) => !ignored.includes(name)).map(
    (name) => `${name}: ${gateDescription(name).help!}.`,
  );
  return `${others.join(" ")} These are off by default; AllAlpha sets all of them. Accepted and ignored: ${ignored.join(", ")}, AllBeta.`;
}

function isOnByDefault(name: GateName): boolean {
  return GATES[name].stage === "beta";
}
