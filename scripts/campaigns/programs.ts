/** The programs of `npm run campaign` and `npm run bench`. */

export interface Program {
  /**
   * The arguments for the Node that ships. With `node` in front, the program runs on the machine's
   * Node instead, and a shell script runs by itself.
   */
  readonly words: readonly string[];
  readonly purpose: string;
  /** The time with the default options on two cores. Undefined until somebody has measured it. */
  readonly duration: string | undefined;
}

function program(command: string, purpose: string, duration?: string): Program {
  return { words: command.split(" "), purpose, duration };
}

/**
 * Checks that are too long for the suites of tests, or need more than they do. Each is a step of
 * `.ci/run` or of `nightly-steps.ts`.
 */
export const CAMPAIGNS: Readonly<Record<string, Program>> = {
  mishaps: program(
    "test/campaigns/recovery/mishaps.ts",
    "damages 1,000 data directories, and checks the verdicts of doctor",
    "14 min",
  ),
  repair: program(
    "--disable-warning=WalnutWarning test/campaigns/recovery/repair.ts",
    "lets each mishap happen to a member with autopilot",
    "15 min",
  ),
  salvage: program(
    "test/campaigns/recovery/salvage.ts",
    "salvages 1,200 databases with random damage",
    "5 min",
  ),
  "salvage-large": program(
    "test/campaigns/recovery/salvage-large.ts",
    "salvages a db of 2 GB within a limit on memory",
    "2 min",
  ),
  recover: program(
    "test/campaigns/recovery/recover.ts",
    "compares replays of the log with the hashes that etcd reported",
    "40 s",
  ),
  "wal-bits": program(
    "test/campaigns/disk/wal-bits.ts",
    "flips every bit of a log, and cuts it at every byte",
    "4 min",
  ),
  "wal-torn": program(
    "test/campaigns/disk/wal-torn.ts",
    "opens every subset of the sectors of a torn save",
  ),
  "wal-crash": program(
    "test/campaigns/disk/wal-crash.ts",
    "cuts the power at each disk operation of the log",
  ),
  "bolt-crashes": program(
    "test/campaigns/disk/bolt-crashes.ts",
    "cuts the power at each disk operation of db",
    "2 min",
  ),
  "bolt-flips": program("test/campaigns/disk/bolt-flips.ts", "flips 200,000 bits of db", "12 min"),
  strace: program(
    "test/campaigns/disk/strace.ts",
    "makes system calls on the data directory fail",
    "5 min",
  ),
  differential: program(
    "test/campaigns/api/differential.ts",
    "sends random requests for keys to etcd and Walnut",
  ),
  "watch-differential": program(
    "test/campaigns/api/watch-differential.ts",
    "compares random watches with etcd",
  ),
  "service-differential": program(
    "test/campaigns/api/service-differential.ts",
    "compares random requests for all services with etcd",
  ),
  "gateway-differential": program(
    "test/campaigns/api/gateway-differential.ts",
    "compares random JSON requests with etcd",
  ),
  sweep: program(
    "test/campaigns/api/sweep/main.ts",
    "compares answers and costs with etcd at all sizes, limits and distances, and with a slow member; needs nginx and strace",
    "35 min",
  ),
  schedules: program(
    "test/campaigns/simulated/schedules.ts",
    "searches a million random schedules of raft for a second history or a stale read",
    "30 min",
  ),
  ownership: program(
    "--max-old-space-size=8192 test/campaigns/simulated/ownership.ts",
    "tries every order of nine events between two clusters and one backup",
    "3 min",
  ),
  neighbours: program(
    "test/campaigns/api/neighbours.ts",
    "floods a prefix that has a quota, while another application writes",
    "5 min",
  ),
  explanations: program(
    "test/campaigns/simulated/explanations.ts",
    "grades the causes that doctor names in simulated runs with several faults",
    "6 min",
  ),
  handover: program(
    "test/campaigns/switching/handover.ts",
    "lets etcd and Walnut use one directory in turns",
    "4 min",
  ),
  kill: program(
    "test/campaigns/kills/kill.ts",
    "kills the leader, or the only member, 100 times under load",
    "10 min",
  ),
  "busy-kills": program(
    "test/campaigns/kills/busy-kills.ts",
    "kills a member 300 times while it writes, compacts, defragments or receives db, and checks the sum",
  ),
  archive: program(
    "test/campaigns/cluster/archive.ts",
    "runs an archiver beside etcd, and limits its cost to etcd",
    "over 10 min",
  ),
  "hostile-clients": program(
    "test/campaigns/hostile/hostile-clients.ts",
    "opens 100,000 hostile connections to a member",
    "4 min",
  ),
  "http2-fuzz": program(
    "test/campaigns/hostile/http2-fuzz.ts",
    "feeds random frames to HTTP/2",
    "1 min",
  ),
  "http2-hostile": program(
    "test/campaigns/hostile/http2-hostile.ts",
    "sends 10 million hostile frames, with limits on memory and latency",
    "5 to 15 min",
  ),
  mixed: program(
    "test/campaigns/switching/mixed.ts",
    "makes 100,000 puts in clusters of etcd and Walnut",
    "3 min",
  ),
  rolling: program(
    "test/campaigns/switching/rolling.ts",
    "replaces etcd with Walnut and back during 100,000 puts",
    "3 min",
  ),
  linearizable: program(
    "test/campaigns/cluster/linearizable.ts",
    "checks the history of clients while members are killed and paused",
    "10 min",
  ),
  network: program(
    "test/campaigns/cluster/network.ts",
    "partitions a cluster, and drops and delays its packets; needs root",
    "3 min",
  ),
  learner: program(
    "test/campaigns/cluster/learner.ts",
    "sends 80 MB to a learner, with a limit on the latency of puts",
    "80 s",
  ),
  space: program(
    "test/campaigns/cluster/space.ts",
    "writes 4 GB into a quota of 200 MB, with autopilot",
  ),
  autopilot: program(
    "test/campaigns/cluster/autopilot/main.ts",
    "wipes, resizes and mishandles clusters with autopilot",
    "20 min",
  ),
  backup: program(
    "test/campaigns/cluster/backup/main.ts",
    "takes a backup through leader changes, lost disks and a failing store",
    "30 min",
  ),
  "bad-hosts": program(
    "test/campaigns/hosts/bad-hosts/main.ts",
    "runs the executable and etcd on the same bad hosts; needs root",
    "6 min",
  ),
  incidents: program(
    "test/campaigns/cluster/incidents/main.ts",
    "applies 100 random faults, and checks the causes that doctor names; needs root",
    "32 min",
  ),
  "client-failover": program(
    "test/campaigns/client/client-failover.ts",
    "fails the member that clients use, in ten ways",
    "3 min",
  ),
  "client-laws": program(
    "test/campaigns/client/client-laws/main.ts",
    "checks the locks, elections and watches of the three client interfaces under faults",
    "5 min",
  ),
  "client-crowd": program(
    "test/campaigns/client/client-crowd.ts",
    "keeps 5,000 leases and 5,000 watches of one client through default nginx",
    "4 min",
  ),
  "client-proxies": program(
    "test/campaigns/client/client-proxies/main.ts",
    "compares the client with etcdctl behind load balancers, while members and proxies fail; needs nginx and haproxy",
    "2 min",
  ),
  "moving-clients": program(
    "test/campaigns/client/moving-clients.ts",
    "kills the member of 5,000 clients with leases, which all move at once",
    "3 min",
  ),
  applications: program(
    "test/campaigns/hosts/applications/main.ts",
    "fails each member under Patroni, Vault and others; needs scripts/install/applications.sh",
    "7 min",
  ),
  "blocked-host": program(
    "test/campaigns/client/blocked-host.ts",
    "blocks a program whose embedded member leads",
    "over 50 s",
  ),
  mirror: program(
    "test/campaigns/client/mirror.ts",
    "takes a client's mirror through cut connections, compactions and a kill",
    "40 s",
  ),
  "watch-hold": program(
    "test/campaigns/api/watch-hold.ts",
    "checks 10,000 watchers beside a client that hangs",
    "90 s",
  ),
  leases: program(
    "test/campaigns/api/leases.ts",
    "lets 100,000 leases expire in time under load",
    "30 s",
  ),
  soak: program(
    "test/campaigns/memory/soak/main.ts",
    "checks that the memory of a secure cluster stays level under short connections",
    "2 h",
  ),
  memory: program(
    "test/campaigns/memory/memory.ts",
    "limits the memory for a log of a million entries",
    "20 s",
  ),
  open: program(
    "test/campaigns/page/large-directory.ts",
    "limits the times of the page on 600 MB; needs Chromium",
    "1 min",
  ),
  switch: program(
    "scripts/campaigns/real-systemd.sh node test/campaigns/switching/switch.ts",
    "runs check switch and its commands on real etcd under systemd; needs root and npm run package",
    "4 min",
  ),
  timeline: program(
    "test/campaigns/page/large-timeline.ts",
    "limits the times of the timeline on a million requests; needs Chromium",
    "1 min",
  ),
  kubernetes: program(
    "test/campaigns/recovery/kubernetes.ts",
    "undoes deleted namespaces; takes the folder of Kubernetes' programs",
    "4 min",
  ),
  "prefix-quota": program(
    "test/campaigns/api/prefix-quota.ts",
    "floods an API server, with and without a quota; takes the folder of Kubernetes' programs",
    "1 min",
  ),
  "bolt-go": program(
    "test/campaigns/disk/bolt-go.ts",
    "lets Go's bbolt and Walnut change one file in turns; needs Go",
    "4 min",
  ),
  "memory-limit": program(
    "test/campaigns/memory/memory-limit.ts",
    "runs members under 512 MiB, with gigabytes of data and of calls; needs root, cgroup v1 and etcd",
    "11 min",
  ),
  "power-cut": program(
    "test/campaigns/disk/power-cut.ts",
    "shuts real file systems down under writes; needs root and xfsprogs",
    "2 min",
  ),
  "raft-scripts": program(
    "test/campaigns/simulated/raft-scripts.ts",
    "runs scripts of etcd's raft library; takes their folder",
  ),
  page: program(
    "node --test --test-concurrency=2 --test-timeout=480000 test/campaigns/page/page.ts test/campaigns/page/live.ts test/campaigns/page/timeline.ts test/campaigns/page/users.ts test/campaigns/page/commands.ts test/campaigns/page/exact-undo.ts test/campaigns/page/dragged-ranges.ts test/campaigns/page/reload.ts test/campaigns/page/secured.ts test/campaigns/page/failing-store.ts",
    "uses the page of walnut open; needs Chromium, etcd and SeaweedFS",
  ),
  chart: program(
    "node --test --test-timeout=480000 test/campaigns/chart/chart.ts test/campaigns/chart/values.ts",
    "checks the Helm chart; needs scripts/install/kubernetes.sh --promtool",
  ),
  pods: program(
    "test/campaigns/chart/pods/main.ts",
    "runs the chart's pods on a real kubelet; needs root and npm run package",
    "20 min",
  ),
  installs: program(
    "node test/campaigns/hosts/installs/main.ts",
    "installs the package with each package manager, Bun and Deno",
    "4 min",
  ),
};

/** A benchmark gives figures to the manual, finds slow operations, or guards a decision. */
export const BENCHMARKS: Readonly<Record<string, Program>> = {
  headline: program(
    "bench/headline/main.ts",
    "the executable beside etcd: the ordinary load, failover, a control plane and more",
    "50 min",
  ),
  operations: program(
    "bench/operations/main.ts",
    "the CPU time of each kind of request beside etcd's, at a usual size and at ten times that",
    "over 30 min",
  ),
  libraries: program(
    "bench/libraries/main.ts",
    "the log, snapshot files, bolt and raft beside etcd's own packages; needs scripts/install/etcd-packages.sh",
    "6 min",
  ),
  backup: program("bench/backup.ts", "throughput with a backup, and a restore", "over 15 min"),
  release: program(
    "bench/release.ts",
    "fails if a load takes 10 % more CPU time than with the last release",
    "9 min",
  ),
  scale: program("bench/scale.ts", "restarts, memory and stalls with millions of keys"),
  tricks: program("bench/tricks.ts", "what each flag of V8 and each rewrite of the bundle gains"),
};
