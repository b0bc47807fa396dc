/**
 * `walnut doctor --endpoints`: checks a running cluster, and prints what to do
 * (docs/operate/doctor-endpoints.md).
 */
import { withClusterDirAdvice } from "../../tools/doctor/cluster/gather/cluster-dir-advice.ts";
import { gatherFacts } from "../../tools/doctor/cluster/gather/gather.ts";
import { maybeDecision } from "../../tools/doctor/cluster/fold.ts";
import { type ClusterVerdict, judgeCluster } from "../../tools/doctor/cluster/judge-cluster.ts";
import type { CheckName, ClusterFacts } from "../../tools/doctor/cluster/facts.ts";
import { WAIT_WIDTH } from "../autopilot/wait-text.ts";
import { FILES, maybeAdministratorDir } from "../cluster-dir/layout.ts";
import { cleanEnvironment } from "../environment.ts";
import { globalsOf, connectionOf, parseEndpoints } from "../connection/client-flags.ts";
import { print } from "../print/print.ts";
import {
  briefText,
  decisionText,
  reportJson,
  reportText,
  type TextOptions,
} from "./cluster-report.ts";

/** The exit code for each verdict. */
export const EXIT_CODES: Readonly<Record<ClusterVerdict, number>> = {
  healthy: 0,
  incomplete: 2,
  warning: 3,
  critical: 4,
};

type Flags = Readonly<Record<string, unknown>>;

/** Returns the exit code. */
export async function doctorOfCluster(flags: ClusterFlags): Promise<number> {
  const endpoints = parseEndpoints(flags.endpoints ?? "");
  const { client } = await globalsOf({ ...flags, endpoints: undefined });
  const facts = withClusterDirAdvice({
    ...(await gatherFacts({ ...client, endpoints }, flags.skip)),
    folder: await maybeOwnFolder({ ...flags }),
  });
  const report = judgeCluster(facts, connectionOf({ ...flags }));
  const text = process.stdout.isTTY && !flags.all ? briefText : reportText;
  const decision = flags.all ? undefined : maybeDecision(report.findings);
  const options = textOptions({ ...flags });
  if (flags.json) print(JSON.stringify(reportJson(facts, report)));
  else if (decision !== undefined) {
    print(...decisionText(decision, facts, report, Math.min(options.width, WAIT_WIDTH)));
  } else print(...text(facts, report, options));
  return EXIT_CODES[report.verdict];
}

async function maybeOwnFolder(given: Flags): Promise<ClusterFacts["folder"]> {
  const path = maybeAdministratorDir(given["clusterDir"], cleanEnvironment());
  if (path === undefined) return undefined;
  const { ClusterDir } = await import("../cluster-dir/cluster-dir.ts");
  const { fingerprintsOf } = await import("../cluster-dir/fingerprints.ts");
  const { readableRevocations } = await import("../cluster-dir/issued.ts");
  const folder = new ClusterDir(path);
  const files = fingerprintsOf(folder);
  const hasList = files.some(
    ({ name, fingerprint }) => name === FILES.members && fingerprint !== null,
  );
  return {
    path: folder.path,
    files,
    revoked: readableRevocations(folder),
    members: hasList ? folder.members() : [],
  };
}

/** How to print a report on this terminal, for this command line. */
export function textOptions(given: Flags): TextOptions {
  const width =
    process.stdout.isTTY && process.stdout.columns > 0 ? process.stdout.columns : Infinity;
  return { width, hint: secretHint(given) };
}

/** How the commands get a secret that was on the command line. */
function secretHint(given: Flags): string | undefined {
  if (given["authJwtToken"] !== undefined) {
    return "The commands need the token: set ETCDCTL_AUTH_JWT_TOKEN.";
  }
  if (given["user"] === undefined && given["password"] === undefined) return undefined;
  if (cleanEnvironment()["ETCDCTL_PASSWORD"] !== undefined) return undefined;
  return "The commands ask for the password, unless ETCDCTL_PASSWORD is set.";
}

/** The flags for a running cluster. The parser adds those for the connection. */
export interface ClusterFlags {
  readonly endpoints?: string;
  readonly skip?: readonly CheckName[];
  readonly all: boolean;
  readonly json: boolean;
}
