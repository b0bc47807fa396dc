/**
 * Finds the settings that change nothing, although no feature is missing. Either Walnut does not
 * need them, or they depend on another setting that is missing.
 *
 * The log warns of them. But unlike the flags that have a `noEffect` reason in
 * `flags-without-effect.ts`, they are no obstacle to a switch from etcd.
 */
import { parseGates, UNUSED_GATES } from "../feature-gates.ts";
import { type FlagName, isDefault } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";
import { featureGatesOf } from "../settings/former-names.ts";
import { PEER_TIMEOUT_MS_MIN } from "../settings/settings.ts";

/** Matches the flags of the v3 discovery service. */
const DISCOVERY_SERVICE_FLAG = /^discovery-(?!srv|fallback|proxy)/;

/**
 * Returns why a flag changes nothing beside the other flags. Returns undefined if the flag has an
 * effect, is not set, or has its default value.
 */
export function needlessReason(given: GivenFlags, name: FlagName): string | undefined {
  const { text, toggle, duration, isSet } = valuesOf(given);
  if (!isSet(name) || isDefault(name, text(name))) return undefined;

  switch (name) {
    case "backend-bbolt-freelist-type":
    case "experimental-txn-mode-write-with-shared-buffer":
      return "it tunes etcd's storage engine, which Walnut does not use";

    case "feature-gates": {
      const unusedGates = unusedGatesIn(text(name));
      if (unusedGates.length === 0) return undefined;
      return `only etcd has the code that these gates select: ${unusedGates.join(", ")}`;
    }

    case "client-cert-file":
    case "client-key-file":
      return "etcd uses it to connect to its own client port, and this server makes no such connection";

    case "raft-read-timeout":
      if (duration(name) >= PEER_TIMEOUT_MS_MIN) return undefined;
      return "the timeout is at least 5s";

    case "raft-write-timeout":
      if (duration(name) === duration("raft-read-timeout")) return undefined;
      return "--raft-read-timeout limits writes, too";

    case "compact-hash-check-time":
    case "experimental-compact-hash-check-time":
      if (featureGatesOf(given).CompactHashCheck) return undefined;
      return "it needs --feature-gates=CompactHashCheck=true";

    case "auto-compaction-mode":
      if (!["", "0"].includes(text("auto-compaction-retention"))) return undefined;
      return "it needs --auto-compaction-retention";

    case "auth-token-ttl":
      if (!text("auth-token").startsWith("jwt")) return undefined;
      return "it applies to simple tokens; set ttl in --auth-token";

    case "self-signed-cert-validity":
      if (toggle("auto-tls") || toggle("peer-auto-tls")) return undefined;
      return "it needs --auto-tls or --peer-auto-tls";

    case "discovery-srv-name":
      if (isSet("discovery-srv")) return undefined;
      return "it needs --discovery-srv";

    case "metrics":
      if (text(name) === "extensive") return undefined;
      return "every value other than extensive means basic";

    case "log-rotation-config-json":
      if (toggle("enable-log-rotation")) return undefined;
      return "it needs --enable-log-rotation";

    case "enable-log-rotation":
      if (text("log-outputs") !== "systemd/journal") return undefined;
      return "the journal rotates its own files";

    default:
      if (!DISCOVERY_SERVICE_FLAG.test(name) || isSet("discovery-endpoints")) return undefined;
      return "it needs --discovery-endpoints";
  }
}

/** Returns the gates in a value of `--feature-gates` that change nothing in Walnut. */
function unusedGatesIn(text: string): string[] {
  const parsed = parseGates(text);
  return parsed.kind === "valid" ? UNUSED_GATES.filter((gate) => parsed.gates.has(gate)) : [];
}
