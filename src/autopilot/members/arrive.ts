/**
 * A member with autopilot that starts without data is _arriving_. This file does the I/O for
 * `decideArrival`: it asks the members on the configured list, and carries out each decision, until
 * the member knows its ID and its cluster.
 */
import { isOlderVersion } from "../../base/versions/compare.ts";
import { NEWEST_VERSION, serverVersionOf } from "../../base/versions/server.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { maybeSignOfData, type SignOfData } from "../../storage/data-directory/signs-of-data.ts";
import type { RemoteCluster } from "../../storage/membership/peer-transport.ts";
import { MemberError } from "../../server/member/errors.ts";
import type { Identity } from "../../server/member/start/booted.ts";
import type { MemberHistory, Question } from "../report.ts";
import { Restorer } from "../restore/restorer.ts";
import { RestoreReceiver } from "../restore/restore-receiver.ts";
import type { Run } from "../run.ts";
import { listDirectoriesAside } from "../set-aside.ts";
import { readRootPassword } from "../setting-files.ts";
import { runningOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import { decideArrival, STATE_EXISTING } from "./decide-arrival.ts";

/** The identity with which a formerly empty member starts. */
export interface Arrived extends Identity {
  /** The history of the cluster that the member joins, if one of its members has reported it. */
  readonly history: MemberHistory | undefined;
}

const NO_BACKUP = { kind: "no-backup" } as const;

/**
 * Resolves when the member may bootstrap or join a cluster. A restore ends the run instead, so that
 * the member starts again with the restored files.
 *
 * @throws The cause of the run's end, and the errors of `Restorer.restore`.
 * @throws MemberError for a cluster that is too new, or a password file that cannot be read
 */
export async function arrive(run: Run): Promise<Arrived> {
  const receiver = new RestoreReceiver(run);
  try {
    return await askUntilIdentified(run, receiver);
  } finally {
    await receiver.withdraw();
  }
}

async function askUntilIdentified(run: Run, receiver: RestoreReceiver): Promise<Arrived> {
  const { platform, options, journal, lists, timing, settings, backup: service } = run.context;
  const restorer = service && new Restorer(run, service);
  let agreed: RemoteCluster | undefined;
  let responses: SurveyResponse[] = [];
  const startedAt = platform.clock.now();
  const { transport } = run.ports;
  run.responder.onEmpty(0n);

  for (;;) {
    // 1. Check the backup if the last round has found all members empty.
    await restorer?.checkBackup(areAllEmpty(run, responses));
    run.responder.backupEnd = restorer?.reportedEnd;
    const list = await lists.refresh();
    const backup = restorer === undefined ? NO_BACKUP : restorer.decide(list.addresses);

    // 2. Ask the others. While there is a backup, the member withdraws its agreement to bootstrap.
    //    It still bootstraps a cluster that the others have begun on that agreement.
    const upholdsAgreement = backup === undefined || backup.kind === "no-backup";
    run.responder.onEmpty(upholdsAgreement ? (agreed?.clusterId ?? 0n) : 0n);
    responses = await run.ask(list.addresses, await nextQuestions(run, responses));
    const version = await clusterVersionOf(run, responses);

    // 3. Decide.
    const hasRootPassword = settings.rootPasswordFile !== undefined;
    const arrival = decideArrival({
      self: run.self,
      list,
      responses,
      agreed,
      hasRootPassword,
      isExpected: run.responder.isExpected || transport?.autopilot.isSought?.() === true,
      listenedMs: transport === undefined ? Infinity : platform.clock.now() - startedAt,
      timing,
      mayBootstrap: options.initialClusterState === "new",
      signOfData: areAllEmpty(run, responses) ? await maybeSignOfOwnData(run) : undefined,
      keptDirectory: await maybeKeptDirectory(run),
      backup,
    });

    // 4. Offer to receive the data of `walnut autopilot restore`. Only the first listed member
    //    does, so that two commands cannot make two clusters.
    const acceptsRestore =
      arrival.kind === "wait" &&
      arrival.cause === STATE_EXISTING &&
      list.addresses[0]!.name === options.name;
    if (acceptsRestore) await receiver.offer();
    else await receiver.withdraw();

    // 5. Carry the decision out.
    switch (arrival.kind) {
      case "agree":
        agreed = arrival.cluster;
        run.responder.onEmpty(agreed.clusterId);
        break;
      case "check-backup":
        // Step 1 of the next round checks the backup.
        break;
      case "restore":
        await restorer!.restore();
        break;
      case "renumber":
        run.responder.renumber();
        break;
      case "wait":
        journal.onWait("members", arrival);
        await run.pauseAfter("members", arrival);
        break;
      case "found":
      case "join": {
        const { kind, cluster, memberId, reason } = arrival;
        const noBackupText =
          kind === "found" && service !== undefined ? `. There is no backup at ${service.url}` : "";
        journal.onAction("members", kind, reason + noBackupText);
        await restorer?.discard();
        const initialMembers = kind === "found" ? cluster.members : [];
        const joined = kind === "join" ? cluster.members : [];
        const history = responses.find((response) => response.cluster === cluster)?.report?.history;
        return { memberId, clusterId: cluster.clusterId, initialMembers, joined, version, history };
      }
    }
  }
}

/** Returns the directory with the member's last data, if a person has set that data aside. */
async function maybeKeptDirectory({
  context: { platform, options },
}: Run): Promise<string | undefined> {
  const layout = layoutOf(options.dataDir, options.walDir);
  const newest = (await listDirectoriesAside(platform.disk, layout)).findLast(
    ({ cause }) => cause !== "unused",
  );
  return newest?.cause === "kept" ? layout.memberDir + newest.suffix : undefined;
}

function maybeSignOfOwnData({
  context: { platform, options, backup },
}: Run): Promise<SignOfData | undefined> {
  const doesAutopilotRestore = backup !== undefined || options.initialClusterState === "existing";
  return maybeSignOfData(platform.disk, options.dataDir, doesAutopilotRestore);
}

/**
 * Whether all members are empty, as `decideArrival` judges it: a member that is alone on its list
 * need not reach itself.
 */
function areAllEmpty({ self }: Run, responses: readonly SurveyResponse[]): boolean {
  const others = responses.filter(({ name }) => name !== self.name);
  return responses.length > 0 && others.every(({ report }) => report?.standing.kind === "empty");
}

/**
 * Returns the question for each address in the next round. The password of root goes only to a
 * member that has asked for it in the last round. The file is read each time, so that a corrected
 * password needs no restart.
 */
async function nextQuestions(
  { context, self }: Run,
  lastResponses: readonly SurveyResponse[],
): Promise<(address: MemberAddress) => Question> {
  const path = context.settings.rootPasswordFile;
  const rootRequests = lastResponses.filter((response) => runningOf(response)?.needsRoot === true);
  if (path === undefined || rootRequests.length === 0) return () => ({ id: self.process });
  const password = await readRootPassword(context.platform.disk, path);
  return (address) => {
    const clusterId = rootRequests.find(
      ({ peerUrls }) => peerUrls.join() === address.peerUrls.join(),
    )?.cluster?.clusterId;
    return {
      id: self.process,
      root: clusterId === undefined ? undefined : { clusterId, password },
    };
  };
}

/**
 * Returns the version that a new member starts with, given the oldest cluster version that a
 * running member reports.
 *
 * @throws MemberError `CLUSTER_MISMATCH` if this server does not support that version
 */
async function clusterVersionOf(
  run: Run,
  responses: readonly SurveyResponse[],
): Promise<Identity["version"]> {
  const { emulate } = run.context.options;
  const versions = await Promise.all(
    responses.map(async (response) => {
      if (response.cluster === undefined) return "";
      return (
        runningOf(response)?.clusterVersion ??
        (await run.ports.transport?.fetchVersions(response.peerUrls))?.cluster ??
        ""
      );
    }),
  );
  run.throwIfAborted();

  const [oldest] = versions
    .filter((version) => /^\d+\.\d+/.test(version))
    .sort((a, b) => (isOlderVersion(a, b) ? -1 : 1));
  const newest = emulate ?? NEWEST_VERSION;
  if (oldest !== undefined && isOlderVersion(newest, oldest)) {
    const finding = `the cluster has the version ${oldest}, and this server supports up to ${newest}`;
    const advice = "start a server of that version (--emulate)";
    throw new MemberError("CLUSTER_MISMATCH", { finding, advice });
  }
  return serverVersionOf(emulate, oldest);
}
