/**
 * The command `version`. It prints the version of this program, and with `--cluster` the version of
 * each member.
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { describeError } from "../../../base/errors.ts";
import { versionText } from "../../../readers/cluster/facts.ts";
import { Metrics } from "../../../readers/cluster/probe/metrics.ts";
import { fetchPage } from "../../../client/http-page.ts";
import type { Member } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { CommandFailure, ExitCode, rejectArguments } from "../../io/failure.ts";
import { clientVersions } from "../../../config/environment/emulated-version.ts";

export const printVersion: Run<{ readonly cluster: boolean }> = async (
  context,
  args,
  { cluster },
) => {
  rejectArguments(args, "version command accepts no arguments");
  context.io.out(clientVersions(context.globals.version));
  if (cluster) await printMemberVersions(context);
};

/**
 * Prints a line for each member, sorted by name.
 *
 * @throws CommandFailure after all lines, if the version of a member is unknown
 */
async function printMemberVersions({ io, globals, client }: CommandContext): Promise<void> {
  const response = await client.memberList(false);
  const members = response.members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const results = await Promise.allSettled(members.map((member) => fetchVersion(member, globals)));

  for (const [position, result] of results.entries()) {
    const { name, ID } = members[position]!;
    const text =
      result.status === "fulfilled" ? result.value : `unknown (${describeError(result.reason)})`;
    io.out(`${escapeLine(`member ${name || ID.toString(16)}: ${text}`)}\n`);
  }
  if (results.some(({ status }) => status === "rejected")) {
    throw new CommandFailure(ExitCode.error, "not all members have reported their version");
  }
}

/** Reads a member's version from its metrics, which also show whether it runs Walnut or etcd. */
async function fetchVersion(
  { ID, clientURLs: [url] }: Member,
  globals: CommandContext["globals"],
): Promise<string> {
  if (url === undefined) throw new Error("it has not started");
  const timeout = AbortSignal.timeout(globals.commandTimeoutMs);
  const page = await fetchPage(url, "/metrics", globals.client, timeout);

  const metrics = new Metrics(page.text);
  const [version] = metrics.activeLabelValues("etcd_server_version", "server_version");
  if (version === undefined) throw new Error(`${url}/metrics has no version`);
  const [id] = metrics.activeLabelValues("etcd_server_id", "server_id");
  if (id !== ID.toString(16)) throw new Error(`another member responds at ${url}`);
  return versionText({ version, walnutVersion: metrics.walnutVersion });
}
