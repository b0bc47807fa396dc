/**
 * `walnut check switch` says whether Walnut can take the place of a running etcd, and with which
 * commands (docs/start/migrating.md).
 *
 * A switch stops etcd and starts Walnut on the same data directory. Anything that Walnut rejects
 * would show only then, while the member is down. So this command finds it out beforehand:
 *
 * 1. It reads how etcd's process was started, what starts it, and under which limits it runs.
 * 2. It reads etcd's settings as a start of Walnut would.
 * 3. It asks the cluster for its health, and makes a dry run on a copy of the data
 *    (`tools/switch/dry-run.ts`).
 * 4. It judges these facts (`judge-switch.ts`), and writes the commands (`plan.ts`).
 *
 * It never switches anything itself, and writes only to a temporary directory. Of its requests,
 * only a login is written to etcd's log.
 */
import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { CodedError, describeError } from "../../../base/errors.ts";
import type { ClientOptions } from "../../../client/client.ts";
import { usesGeneratedCertificate } from "../../../host/ports/tls.ts";
import { ClusterView } from "../../doctor/cluster/cluster-view.ts";
import type { Connection } from "../../../readers/cluster/command-lines.ts";
import { isKnown, type Unknown } from "../../../readers/cluster/facts.ts";
import { singleClient } from "../../../readers/cluster/probe/endpoint-probe.ts";
import { gatherFacts } from "../../doctor/cluster/gather/gather.ts";
import { isDowngrade, withoutUser } from "../../../readers/cluster/probe/log-in.ts";
import { judgeCluster } from "../../doctor/cluster/judge-cluster.ts";
import { maybeMemberId, type RunningMember, runOnCopy } from "../dry-run.ts";
import type { CommandContext, NodePlatform, Run } from "../../../cli/command/command.ts";
import { CommandFailure, ExitCode, failureLines, localPath } from "../../../cli/io/failure.ts";
import { connectionOf } from "../../../cli/connection/client-flags.ts";
import { readTls } from "../../../cli/connection/tls-files.ts";
import { EXIT_CODES, textOptions } from "../../doctor/command/cluster.ts";
import { withBar } from "../../../cli/print/progress.ts";
import type { ServerSettings } from "../../../config/server/settings/settings.ts";
import { offlinePlatform } from "../../../cli/sources/offline-platform.ts";
import { withoutSyncs } from "../../../cli/sources/scratch.ts";
import { withTemporaryDirectory } from "../../../cli/process/temporary-directories.ts";
import { conditionsOf } from "./conditions.ts";
import { type EtcdProcess, fail, findEtcd, openFiles, type ProcessFlags } from "./etcd-process.ts";
import type { MemberReading, SwitchFacts } from "./facts.ts";
import { judgeSwitch } from "./judge-switch.ts";
import { planSwitch } from "./plan.ts";
import { type AcceptedSettings, readSettings } from "./read-settings.ts";
import { switchReport, switchText } from "./report.ts";
import { serviceOf, walnutProgram } from "./service.ts";

/** The default time limit of the dry run's calls. etcd reads its whole database for a hash. */
const HASH_TIMEOUT_MS = 600_000;

interface SwitchFlags extends ProcessFlags {
  /** An earlier snapshot, from which the dry run replays more of the log. */
  readonly base?: string;
  readonly json: boolean;
}

/** Runs the command. Its exit codes are those of `doctor --endpoints`, and 1 for any error. */
export const checkSwitch: Run<SwitchFlags> = async (context, words, flags) => {
  // An error is reported here, because etcdctl's exit codes for errors would look like verdicts.
  const exitCode = await printReport(context, words, flags).catch((error: unknown) => {
    for (const line of failureLines(error).lines) context.io.err(`${line}\n`);
    return ExitCode.error;
  });
  if (exitCode !== 0) throw new CommandFailure(exitCode, "", { isReported: true });
};

/** Makes the check, prints its report, and returns the exit code of the verdict. */
async function printReport(
  context: CommandContext,
  words: readonly string[],
  flags: SwitchFlags,
): Promise<number> {
  if (words.length > 0) fail("check switch takes no arguments: name etcd with --pid or --unit");
  if (flags.base !== undefined && !existsSync(localPath("--base", flags.base))) {
    fail(`--base: there is no file ${flags.base}`);
  }

  const facts = await readFacts(context, flags);
  const judged = judgeSwitch(facts);
  const plan = planSwitch(facts, judged, process.getuid!());
  const report = switchReport(facts, judged, plan);

  const isJson = flags.json || context.globals.writeOut === "json";
  const lines = isJson ? [JSON.stringify(report)] : switchText(report, textOptions({ ...flags }));
  context.io.out(`${lines.join("\n")}\n`);
  return EXIT_CODES[judged.verdict];
}

async function readFacts(context: CommandContext, flags: SwitchFlags): Promise<SwitchFacts> {
  const etcd = findEtcd(flags);
  if (!openFiles(etcd.pid).has("db")) {
    fail(`process ${etcd.pid} has no data directory open: name a member of etcd with --pid`);
  }
  if (/^(node|walnut)/.test(basename(etcd.program))) {
    fail(`process ${etcd.pid} is Walnut already: check it with \`walnut doctor --endpoints\``);
  }

  // Walnut would get the variables that a unit has now, and not those with which etcd started.
  const service = serviceOf(etcd);
  const { environment } = service.kind === "systemd" ? service : etcd;
  const restarted = { ...etcd, environment };

  const platform = withoutSyncs(offlinePlatform());
  const settings = await readSettingsOrError(platform, restarted);
  const program = walnutProgram();
  if (!isKnown<AcceptedSettings>(settings)) {
    const conditions = conditionsOf(restarted, program, undefined);
    return { etcd, service, program, conditions, member: settings };
  }

  const conditions = conditionsOf(restarted, program, settings.layout.dataDir);
  const member = await readMember(platform, settings, context, flags);
  return { etcd, service, program, conditions, member };
}

/** Returns the settings, or the error with which Walnut would reject them. */
async function readSettingsOrError(
  platform: NodePlatform,
  etcd: EtcdProcess,
): Promise<AcceptedSettings | Unknown> {
  try {
    return await readSettings(platform, etcd);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { unknown: describeError(error) };
  }
}

/** Asks the cluster for its facts, and makes the dry run. */
async function readMember(
  platform: NodePlatform,
  settings: AcceptedSettings,
  context: CommandContext,
  flags: SwitchFlags,
): Promise<MemberReading> {
  const { layout, server } = settings;
  const { options, connection } = await chooseConnection(server, context, flags);

  // Three checks of `doctor` are skipped. The versions have their own check here, and the switch
  // affects neither the disks nor the reclaimable space.
  const facts = await gatherFacts(options, ["versions", "disks", "reclaimable"]);
  const cluster = new ClusterView(facts, connection);
  const ownId = await maybeMemberId(platform, layout.walDir);
  const own = cluster.responding.find(({ id }) => id === ownId);

  const ownConnection = connectToMember(own?.state.endpoint, options, context);
  try {
    const dryRun = await runOnCopy(
      { ...platform, withScratchDirectory: withTemporaryDirectory, withProgress: withBar },
      { layout, connection: ownConnection },
      flags.base && resolve(flags.base),
    );
    const health = judgeCluster(facts, connection);
    return { settings, dataDir: layout.dataDir, cluster, health, own, dryRun };
  } finally {
    if (isKnown(ownConnection)) ownConnection.client.close();
  }
}

/**
 * Opens the client for the dry run, which the caller must close.
 *
 * @param endpoint undefined if the member has not responded
 */
function connectToMember(
  endpoint: string | undefined,
  options: ClientOptions,
  { globals }: CommandContext,
): RunningMember["connection"] {
  if (endpoint === undefined) return { unknown: "the member does not respond" };

  // A user who has named only endpoints with TLS must not be logged in over plain text.
  const safeOptions = isDowngrade(endpoint, options) ? withoutUser(options) : options;
  const callTimeoutMs = globals.commandTimeoutGiven ? options.callTimeoutMs : HASH_TIMEOUT_MS;
  return { client: singleClient(endpoint, { ...safeOptions, callTimeoutMs }), endpoint };
}

/**
 * Returns the client's options, and the same connection as the printed commands show it. The
 * endpoint and the certificates are taken from the member's settings, unless the user gives them.
 */
async function chooseConnection(
  { member, clientTls = {} }: ServerSettings,
  { globals }: CommandContext,
  flags: SwitchFlags,
): Promise<{ readonly options: ClientOptions; readonly connection: Connection }> {
  const given = connectionOf({ ...flags });
  const hasEndpoints = "endpoints" in flags || given.variables.includes("endpoints");
  const endpoints = hasEndpoints ? globals.endpoints : member.advertiseClientUrls.slice(0, 1);
  const options = { ...globals.client, endpoints };

  const needsMemberCertificates =
    options.tls === undefined && endpoints.some((url) => /^(https|unixs):/.test(url));
  if (!needsMemberCertificates) return { options, connection: given };

  // Nobody can verify a generated certificate. But the user must ask to skip the verification,
  // because a password may be sent.
  if (usesGeneratedCertificate(clientTls)) {
    fail(
      "etcd has a self-signed certificate: add --insecure-transport=false --insecure-skip-tls-verify",
    );
  }
  const files = {
    cacert: clientTls.trustedCaFile ?? "",
    cert: clientTls.clientCertFile ?? clientTls.certFile ?? "",
    key: clientTls.clientKeyFile ?? clientTls.keyFile ?? "",
  };
  const tls = await readTls({ files, isOffByDefault: false, anyServer: false, serverName: "" });
  return { options: { ...options, tls: tls! }, connection: connectionOf({ ...flags, ...files }) };
}
