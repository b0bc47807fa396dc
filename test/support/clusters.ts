/** Starts clusters of several server processes. */
import type { ServerBinary } from "./binaries.js";
import { peerUrl, type MemberConfig, type Server, type StartOptions, type TestServers } from "./servers.js";

/** Seats named `a`, `b`, `c`, …, with TLS between them. */
export async function clusterSeats(testServers: TestServers, count: number): Promise<MemberConfig[]> {
  const memberConfigs: MemberConfig[] = [];
  const peerTls = testServers.peerTls();
  for (let at = 0; at < count; at++)
    memberConfigs.push(await testServers.memberConfig(String.fromCharCode("a".charCodeAt(0) + at), peerTls));
  return memberConfigs;
}

/** The flag that lists all members. It overrides the one from `seatFlags`. */
export function initialCluster(memberConfigs: readonly MemberConfig[]): string {
  const members = memberConfigs.map((each) => `${each.name}=${peerUrl(each)}`);
  return `--initial-cluster=${members.join(",")}`;
}

/** Starts a cluster. All members start together, because none is ready before a majority is running. */
export function startCluster(
  testServers: TestServers,
  binaries: readonly ServerBinary[],
  memberConfigs: readonly MemberConfig[],
  options: StartOptions = {},
): Promise<Server[]> {
  const flags = [...(options.flags ?? []), initialCluster(memberConfigs)];
  return Promise.all(
    memberConfigs.map((memberConfig, at) =>
      testServers.start(binaries[at % binaries.length]!, memberConfig, { ...options, flags }),
    ),
  );
}
