/** All scenarios by their names, in the order in which they run. */
import type { Scenario } from "../scenario.js";
import { logins, permissions, users } from "./auth.js";
import { connections } from "./connections.js";
import { gateway } from "./gateway.js";
import { deletes, inserts, longKeys, versions } from "./keys.js";
import { expiry, leases, oneLease } from "./leases.js";
import { locks } from "./locks.js";
import { maintenance } from "./maintenance.js";
import { ranges } from "./ranges.js";
import { txns } from "./txns.js";
import { values } from "./values.js";
import { overlaps, resumes, watchers } from "./watches.js";

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ranges: { run: ranges },
  deletes: { run: deletes },
  inserts: { run: inserts },
  "long-keys": { run: longKeys },
  versions: { run: versions },
  values: { run: values },
  txns: { run: txns },
  leases: { run: leases },
  expiry: { run: expiry },
  "one-lease": { run: oneLease },
  watchers: { run: watchers },
  overlaps: { run: overlaps },
  resumes: { run: resumes },
  locks: { run: locks },
  permissions: { run: permissions, tokens: "simple" },
  users: { run: users, tokens: "simple" },
  tokens: { run: (run) => logins(run, "simple tokens"), tokens: "simple" },
  jwt: { run: (run) => logins(run, "JWTs of RS256"), tokens: "jwt" },
  maintenance: { run: maintenance },
  connections: { run: connections },
  gateway: { run: gateway },
};
