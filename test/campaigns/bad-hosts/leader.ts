/** Asks the members of a cluster who leads. */
import { metricsOf } from "../../support/metrics-page.js";
import { clientPort, Failure, type Member } from "./trial.js";

async function metricOf({ number }: Member, name: string): Promise<number> {
  return (await metricsOf(`127.0.0.1:${clientPort(number)}`)).series.get(name)!;
}

/** The members of a healthy cluster of three, the leader first. @throws Failure */
export async function leaderAndFollowers(members: readonly Member[]): Promise<[Member, Member, Member]> {
  const leads = await Promise.all(members.map(async (member) => metricOf(member, "etcd_server_is_leader")));
  const [leader, ...others] = members.filter((_, i) => leads[i] === 1);
  if (leader === undefined || others.length > 0) throw new Failure("the new cluster has no single leader");
  return [leader, ...members.filter((member) => member !== leader)] as [Member, Member, Member];
}
