/** Founds a cluster: the IDs follow from the flags, and the initial members become the first log entries. */
import { serverVersionOf } from "../../../../base/versions/index.js";
import { resolvePeerUrls } from "../../../../storage/membership/peer-addresses.js";
import type { PeerTransport } from "../../../../storage/membership/peer-transport.js";
import { checkInitialCluster } from "../../options.js";
import type { Booted, BootContext } from "../booted.js";
import { checkNotBootstrapped } from "../join.js";
import { checkNeverUsed, createMember, mustHaveTransport, initialCluster } from "../steps/create.js";

/** @throws MemberError if another member knows that this one has run before; as `BootHooks.checkFounding` */
export async function foundCluster(context: BootContext, transport: PeerTransport | undefined): Promise<Booted> {
  const { platform, options, hooks } = context;
  await checkInitialCluster(options, (urls) => resolvePeerUrls(platform, urls));
  if (options.initialCluster.size > 1) mustHaveTransport(transport, options);
  const { members, self, clusterId } = initialCluster(options);
  const othersRun = async (): Promise<boolean> =>
    transport !== undefined && checkNotBootstrapped(transport, options, self.id);
  if (!(await othersRun()) && hooks.checkFounding !== undefined) {
    await checkNeverUsed(context); // what is left of a member needs other advice than an empty directory
    await hooks.checkFounding(othersRun);
  }
  const version = serverVersionOf(options.emulate, undefined);
  return createMember(context, { memberId: self.id, clusterId, founders: members, joined: [], version });
}
