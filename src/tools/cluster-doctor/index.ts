/** Judges a running cluster from plain facts: `walnut doctor --endpoints`. `gather/` reads the facts. */
export { type Connection, variableOf } from "./command-lines.js";
export {
  backupOf,
  CHECK_NAMES,
  type CheckName,
  type ClusterFacts,
  isKnown,
  type MemberFacts,
  type PilotFacts,
} from "./facts.js";
export { pilotName } from "./cluster-view.js";
export type { Finding, Severity, Step } from "./finding.js";
export { type CheckResult, type ClusterReport, type ClusterVerdict, judgeCluster } from "./judge-cluster.js";
