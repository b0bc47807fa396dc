/**
 * `walnut doctor --endpoints` gathers the facts of a running cluster, has them judged, and prints
 * what to do (docs/operate/diagnosis.md#is-the-cluster-healthy).
 */
import type { ClusterFacts } from "../cluster/cluster-facts.ts";
import { maybeDecision } from "../cluster/fold.ts";
import { withClusterDirAdvice } from "../cluster/gather/cluster-dir-advice.ts";
import { gatherFacts } from "../cluster/gather/gather.ts";
import { type ClusterVerdict, judgeCluster } from "../cluster/judge-cluster.ts";
import { WAIT_WIDTH } from "../../autopilot/wait-text.ts";
import { FILES, maybeAdministratorDir } from "../../../config/cluster-dir/layout.ts";
import { connectionOf, globalsOf, parseEndpoints } from "../../../cli/connection/client-flags.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import { print } from "../../../cli/print/print.ts";
import { decisionText } from "./autopilot-report.ts";
import { briefText, reportJson, reportText } from "./cluster-report.ts";
import type { ClusterFlags } from "./flags.ts";
import type { TextOptions } from "./report-parts.ts";

/** The exit code for each verdict. */
export const EXIT_CODES: Readonly<Record<ClusterVerdict, number>> = {
  healthy: 0,
  incomplete: 2,
  warning: 3,
  critical: 4,
};

/** The values of all flags on the command line, including the flags for the connection. */
type GivenFlags = Readonly<Record<string, unknown>>;

/** Runs the command for a running cluster, and returns its exit code. */
export async function doctorOfCluster(flags: ClusterFlags): Promise<number> {
  const given: GivenFlags = { ...flags };
  const endpoints = parseEndpoints(flags.endpoints ?? "");
  const { client } = await globalsOf({ ...flags, endpoints: undefined });
  const facts = withClusterDirAdvice({
    ...(await gatherFacts({ ...client, endpoints }, flags.skip)),
    folder: await maybeReadClusterDir(given),
  });
  const report = judgeCluster(facts, connectionOf(given));

  const decision = flags.all ? undefined : maybeDecision(report.findings);
  const options = textOptions(given);
  if (flags.json) {
    print(JSON.stringify(reportJson(facts, report)));
  } else if (decision !== undefined) {
    print(...decisionText(decision, facts, report, Math.min(options.width, WAIT_WIDTH)));
  } else if (process.stdout.isTTY && !flags.all) {
    print(...briefText(facts, report, options));
  } else {
    print(...reportText(facts, report, options));
  }
  return EXIT_CODES[report.verdict];
}

/**
 * Reads the user's copy of the cluster directory, which the checks compare with the members'
 * copies. Returns undefined if the command has no cluster directory.
 */
async function maybeReadClusterDir(given: GivenFlags): Promise<ClusterFacts["folder"]> {
  const path = maybeAdministratorDir(given["clusterDir"], cleanEnvironment());
  if (path === undefined) return undefined;

  const { ClusterDir } = await import("../../../config/cluster-dir/cluster-dir.ts");
  const { fingerprintsOf } = await import("../../../config/cluster-dir/fingerprints.ts");
  const { readableRevocations } = await import("../../../config/cluster-dir/issued.ts");
  const clusterDir = new ClusterDir(path);
  const files = fingerprintsOf(clusterDir);
  const hasMemberList = files.some(
    ({ name, fingerprint }) => name === FILES.members && fingerprint !== null,
  );
  return {
    path: clusterDir.path,
    files,
    revoked: readableRevocations(clusterDir),
    members: hasMemberList ? clusterDir.members() : [],
  };
}

/** Returns how to print a report for this command line. Only a terminal gets wrapped lines. */
export function textOptions(given: GivenFlags): TextOptions {
  const { isTTY, columns } = process.stdout;
  return { width: isTTY && columns > 0 ? columns : Infinity, hint: secretHint(given) };
}

/**
 * The printed commands never contain a password or a token. If the command line has one, this
 * returns a sentence on how those commands get it.
 */
function secretHint(given: GivenFlags): string | undefined {
  if (given["authJwtToken"] !== undefined) {
    return "The commands need the token: set ETCDCTL_AUTH_JWT_TOKEN.";
  }
  if (given["user"] === undefined && given["password"] === undefined) return undefined;
  if (cleanEnvironment()["ETCDCTL_PASSWORD"] !== undefined) return undefined;
  return "The commands ask for the password, unless ETCDCTL_PASSWORD is set.";
}
