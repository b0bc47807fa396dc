/** The command table's entry for `lease`, with flags and help. */
import type { Entry } from "../../command/command.ts";

export const LEASE_ENTRY = {
  summary: "Grant, renew, revoke or list leases",
  commands: {
    grant: {
      summary: "Grant a lease with a time to live in seconds",
      examples: ["walnut lease grant 60"],
      usage: "<ttl> [options]",
      load: async () => (await import("./lease.ts")).leaseGrant,
    },
    revoke: {
      summary: "Revoke a lease and delete its keys",
      examples: ["walnut lease revoke 32695410dcc0ca06"],
      usage: "<leaseID> [options]",
      load: async () => (await import("./lease.ts")).leaseRevoke,
    },
    timetolive: {
      summary: "Show the remaining time of a lease",
      examples: [
        "walnut lease timetolive 32695410dcc0ca06",
        "walnut lease timetolive --keys 32695410dcc0ca06",
      ],
      usage: "<leaseID> [options]",
      flags: { "--keys": "show the keys that are attached to the lease" },
      load: async () => (await import("./lease.ts")).leaseTimeToLive,
    },
    list: {
      summary: "List all active leases",
      examples: ["walnut lease list"],
      usage: "[options]",
      load: async () => (await import("./lease.ts")).leaseList,
    },
    "keep-alive": {
      summary: "Renew a lease until interrupted",
      examples: [
        "walnut lease keep-alive 32695410dcc0ca06",
        "walnut lease keep-alive --once 32695410dcc0ca06",
      ],
      usage: "<leaseID> [options]",
      flags: { "--once": "renew the lease once and exit" },
      load: async () => (await import("./lease.ts")).leaseKeepAlive,
    },
  },
} as const satisfies Entry;
