/**
 * `walnut check switch`: whether Walnut can take the place of a running etcd, and with which
 * commands (docs/start/migrating.md).
 *
 * Invariant: it writes only to a temporary folder. A login is the one request that etcd writes to
 * its log.
 */
import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { CodedError, describeError } from "../../base/errors.ts";
import { usesGeneratedCertificate } from "../../host/ports/tls.ts";
import { ClusterView } from "../../tools/doctor/cluster/cluster-view.ts";
import { singleClient } from "../../tools/doctor/cluster/gather/endpoint-probe.ts";
import { gatherFacts } from "../../tools/doctor/cluster/gather/gather.ts";
import { isDowngrade, withoutUser } from "../../tools/doctor/cluster/gather/log-in.ts";
import type { Connection } from "../../tools/doctor/cluster/command-lines.ts";
import { isKnown } from "../../tools/doctor/cluster/facts.ts";
import { judgeCluster } from "../../tools/doctor/cluster/judge-cluster.ts";
import type { ClientOptions } from "../../client/client.ts";
import { connectionOf } from "../connection/client-flags.ts";
import { EXIT_CODES, textOptions } from "../doctor/cluster.ts";
import type { CommandContext, Run, NodePlatform } from "../command-line/command.ts";
import { CommandFailure, ExitCode, localPath, failureLines } from "../command-line/failure.ts";
import { readTls } from "../connection/tls-files.ts";
import type { ServerSettings } from "../server/settings.ts";
import { conditionsOf } from "./conditions.ts";
import { fail, findEtcd, openFiles, type SwitchFlags } from "./etcd-process.ts";
import { judgeSwitch, type MemberReading, type SwitchFacts } from "./judge-switch.ts";
import { planSwitch } from "./plan.ts";
import { type AcceptedSettings, readSettings } from "./read-settings.ts";
import { maybeMemberId, runOnCopy } from "./dry-run.ts";
import { switchReport, switchText } from "./report.ts";
import { serviceOf, walnutProgram } from "./service.ts";
import { withoutSyncs } from "../sources/scratch.ts";
import { offlinePlatform } from "../sources/source.ts";

/** etcd reads its whole database for a hash. */
const HASH_TIMEOUT_MS = 600_000;

/** `check switch` */
export const checkSwitch: Run<SwitchFlags> = async (context, words, flags) => {
  // The exit codes of etcdctl's errors would look like verdicts.
  const exitCode = await printReport(context, words, flags).catch((error: unknown) => {
    for (const line of failureLines(error).lines) context.io.err(`${line}\n`);
    return ExitCode.error;
  });
  if (exitCode !== 0) throw new CommandFailure(exitCode, "", { isReported: true });
};

/** Returns the exit code of the verdict. */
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
  const report = switchReport(facts, judged, planSwitch(facts, judged, process.getuid!()));
  const isJson = flags.json || context.globals.writeOut === "json";
  context.io.out(
    `${isJson ? JSON.stringify(report) : switchText(report, textOptions({ ...flags })).join("\n")}\n`,
  );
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
  const service = serviceOf(etcd);
  const platform = withoutSyncs(offlinePlatform());
  const { environment } = service.kind === "systemd" ? service : etcd;
  const settings = await readSettings(platform, { ...etcd, environment }).catch(
    (error: unknown) => {
      if (!(error instanceof CodedError)) throw error;
      return { unknown: describeError(error) };
    },
  );
  const program = walnutProgram();
  const dataDir = isKnown<AcceptedSettings>(settings) ? settings.layout.dataDir : undefined;
  const conditions = conditionsOf({ ...etcd, environment }, program, dataDir);
  const member = isKnown<AcceptedSettings>(settings)
    ? await readMember(platform, settings, context, flags)
    : settings;
  return { etcd, service, program, conditions, member };
}

async function readMember(
  platform: NodePlatform,
  settings: AcceptedSettings,
  context: CommandContext,
  flags: SwitchFlags,
): Promise<MemberReading> {
  const { layout, server } = settings;
  const { options, connection } = await connect(server, context, flags);
  // Versions have their own check here, and the switch affects neither the disks nor the
  // reclaimable space.
  const facts = await gatherFacts(options, ["versions", "disks", "reclaimable"]);
  const cluster = new ClusterView(facts, connection);
  const id = await maybeMemberId(platform, layout.walDir);
  const own = cluster.responding.find((member) => member.id === id);
  const endpoint = own?.state.endpoint ?? "";
  const callTimeoutMs = context.globals.commandTimeoutGiven
    ? options.callTimeoutMs
    : HASH_TIMEOUT_MS;
  const client =
    own &&
    singleClient(endpoint, {
      ...(isDowngrade(endpoint, options) ? withoutUser(options) : options),
      callTimeoutMs,
    });
  try {
    const source = {
      layout,
      connection: client ? { client, endpoint } : { unknown: "the member does not answer" },
    };
    const dryRun = await runOnCopy(platform, source, flags.base && resolve(flags.base));
    return { settings, cluster, health: judgeCluster(facts, connection), own, dryRun };
  } finally {
    client?.close();
  }
}

/**
 * Takes the endpoint and the certificates from the member's settings, unless the user has given
 * them.
 */
async function connect(
  { member, clientTls = {} }: ServerSettings,
  { globals }: CommandContext,
  flags: SwitchFlags,
): Promise<{ readonly options: ClientOptions; readonly connection: Connection }> {
  const given = connectionOf({ ...flags });
  const hasEndpoints = "endpoints" in flags || given.variables.includes("endpoints");
  const endpoints = hasEndpoints ? globals.endpoints : member.advertiseClientUrls.slice(0, 1);
  const options = { ...globals.client, endpoints };
  if (options.tls !== undefined || !endpoints.some((url) => /^(https|unixs):/.test(url))) {
    return { options, connection: given };
  }
  const {
    trustedCaFile: cacert = "",
    certFile = "",
    keyFile = "",
    clientCertFile: cert = certFile,
    clientKeyFile: key = keyFile,
  } = clientTls;
  // Nobody can verify a generated certificate. The user must still ask for that, because a password
  // may be sent.
  if (usesGeneratedCertificate(clientTls)) {
    fail(
      "etcd has a self-signed certificate: add --insecure-transport=false --insecure-skip-tls-verify",
    );
  }
  const files = { cacert, cert, key };
  const tls = await readTls({ files, isOffByDefault: false, anyServer: false, serverName: "" });
  return { options: { ...options, tls: tls! }, connection: connectionOf({ ...flags, ...files }) };
}
