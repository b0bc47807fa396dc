/** 10,000 creates as by Kubernetes, and what they cost the members. */
import type { Server } from "../../test/support/servers.js";
import { cpuSeconds, memoryOf, writtenBytesOf } from "../process-stats.js";
import type { ApiServer, Speed } from "./api-server.js";

const OBJECTS = 10_000;
export const IN_FLIGHT = 100;

/** Costs are the sum of all members. */
export interface CreateFigures extends Speed {
  readonly cpuSeconds: number;
  /** Resident memory afterwards. */
  readonly megabytes: number;
  /** System calls that write to a file or a socket, for 1,000 creates. */
  readonly writeCalls: number;
}

export async function measureCreates(apiServer: ApiServer, servers: readonly Server[]): Promise<CreateFigures> {
  const total = (read: (pid: number) => number): number => servers.reduce((sum, { pid }) => sum + read(pid), 0);
  const writeCalls = (): number => total((pid) => writtenBytesOf(pid).calls);
  const before = { cpu: total(cpuSeconds), calls: writeCalls() };
  const speed = await apiServer.create(OBJECTS, IN_FLIGHT);
  return {
    ...speed,
    cpuSeconds: total(cpuSeconds) - before.cpu,
    megabytes: total((pid) => memoryOf(pid).residentBytes) / 1e6,
    writeCalls: ((writeCalls() - before.calls) * 1000) / OBJECTS,
  };
}

/** Syncs of the log for 1,000 creates, by members that have done nothing but one `measureCreates`. */
export async function countLogSyncs(servers: readonly Server[]): Promise<number> {
  let syncs = 0;
  for (const { address } of servers) {
    const page = await (await fetch(`http://${address}/metrics`)).text();
    const count = /^etcd_disk_wal_fsync_duration_seconds_count (\S+)$/m.exec(page)?.[1];
    if (count === undefined) throw new Error(`the metrics of ${address} do not count the syncs of the log`);
    syncs += Number(count);
  }
  return (syncs * 1000) / OBJECTS;
}
