/**
 * What the operating system says about this process: file descriptors, limits, network traffic and
 * memory. Most of these metrics have the names that etcd and Prometheus' Go client give them. They
 * are read from `/proc`, and a metric is left out on a system that does not provide it.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { memoryOwners } from "../../../base/platform/node/process/memory-owners.ts";
import type { MetricKind, Registry } from "./registry.ts";

interface SystemMetric {
  readonly name: string;
  readonly kind: MetricKind;
  readonly help: string;
  /** Reads the current value. If the system does not provide it, this throws or returns NaN. */
  readonly read: () => number;
}

/** prom-client also has a metric of this name, but lists all descriptors to get its value. */
export const OPEN_DESCRIPTORS_METRIC = "process_open_fds";

/** Go's client shows the limit "unlimited" as the largest 64-bit number. */
const UNLIMITED = 2 ** 64;

const SYSTEM_METRICS: readonly SystemMetric[] = [
  {
    name: "os_fd_used",
    kind: "gauge",
    help: "File descriptors that are open.",
    read: openDescriptors,
  },
  {
    name: OPEN_DESCRIPTORS_METRIC,
    kind: "gauge",
    help: "Number of open file descriptors.",
    read: openDescriptors,
  },
  {
    name: "os_fd_limit",
    kind: "gauge",
    help: "File descriptors that may be open.",
    read: () => softLimitOf("Max open files"),
  },
  {
    name: "process_virtual_memory_max_bytes",
    kind: "gauge",
    help: "Address space that the process may have, in bytes.",
    read: () => softLimitOf("Max address space"),
  },
  {
    name: "process_network_receive_bytes_total",
    kind: "counter",
    help: "Bytes that the process's network namespace has received.",
    read: () => networkBytes("InOctets"),
  },
  {
    name: "process_network_transmit_bytes_total",
    kind: "counter",
    help: "Bytes that the process's network namespace has sent.",
    read: () => networkBytes("OutOctets"),
  },
];

/** Reads the current values, and adds them to the registry of a scrape. */
export function addSystemMetrics(registry: Registry): void {
  for (const { name, kind, help, read } of SYSTEM_METRICS) {
    const value = maybeRead(read);
    if (value !== undefined) registry.samples({ name, kind, help }).with({}).value = value;
  }
  addMemoryMetrics(registry);
}

/** Returns the value of a metric, or undefined if the system does not provide it. */
function maybeRead(read: () => number): number | undefined {
  try {
    const value = read();
    return Number.isNaN(value) ? undefined : value;
  } catch {
    // Only Linux has the files in `/proc`.
    return undefined;
  }
}

/**
 * Returns the number of open file descriptors. Since Linux 6.2, that is the size of the directory
 * `/proc/self/fd`. Older kernels report the size 0, and the directory must be listed.
 *
 * @param stats the status of that directory. Only tests pass it.
 */
export function openDescriptors(
  stats: { readonly size: number } = statSync("/proc/self/fd"),
): number {
  if (stats.size > 0) return stats.size;
  // The list includes the descriptor that reads it.
  return readdirSync("/proc/self/fd").length - 1;
}

/** Reads the soft limit in the line of `/proc/self/limits` that begins with this name. */
function softLimitOf(name: string): number {
  const limits = readFileSync("/proc/self/limits", "utf8");
  const limit = new RegExp(String.raw`^${name}\s+(\S+)`, "m").exec(limits)?.[1];
  return limit === "unlimited" ? UNLIMITED : Number(limit);
}

/** Reads a column of the table `IpExt`, which has one line with names and one line with values. */
function networkBytes(column: string): number {
  const [names = [], values = []] = readFileSync("/proc/self/net/netstat", "utf8")
    .split("\n")
    .filter((line) => line.startsWith("IpExt:"))
    .map((line) => line.split(" "));
  return Number(values[names.indexOf(column)]);
}

/** Adds the anonymous memory of the process, as a total and by its owner. */
function addMemoryMetrics(registry: Registry): void {
  const total = registry.samples({
    name: "process_anonymous_memory_bytes",
    kind: "gauge",
    help: "Resident memory without the pages of mapped files, which the kernel can reclaim, in bytes.",
  });
  const byOwner = registry.samples({
    name: "walnut_memory_bytes",
    kind: "gauge",
    help: "The anonymous memory by its owner, in bytes.",
    labels: ["owner"],
  });
  for (const [owner, bytes] of Object.entries({ ...memoryOwners() })) {
    byOwner.with({ owner }).value = bytes;
    total.with({}).value += bytes;
  }
}
