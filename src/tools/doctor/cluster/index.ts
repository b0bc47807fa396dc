/** Judges a running cluster from plain facts: `walnut doctor --endpoints`. `gather/` reads the facts. */
export { usualMs } from "./checks/disks.js";
export { commandLine, type Connection, LONG_COMMAND, variableOf } from "./command-lines.js";
export {
  backupOf,
  type CheckName,
  type ClusterFacts,
  type Histogram,
  isKnown,
  type MemberFacts,
  type PilotFacts,
} from "./facts.js";
export { ClusterView, namesOf, pilotName } from "./cluster-view.js";
export type { Finding, Severity } from "./finding.js";
export {
  type ClusterReport,
  type ClusterVerdict,
  judgeCluster,
  type JudgedCluster,
  uncheckedIn,
} from "./judge-cluster.js";
export { type Decision, foldFindings, foldIncidents, maybeDecision } from "./fold.js";
export { whyStepIsUnsafe } from "./checks/authorities.js";
export { uploaders, whyOldKeyIsNeeded } from "./checks/backup.js";
export { quotasOf } from "./checks/quotas.js";
export { actionSentence, plainWaits, waitSentence } from "./pilot-sentences.js";
