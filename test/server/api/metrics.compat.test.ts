/**
 * The metrics pages of etcd and Walnut have the same names, types, labels and buckets, idle and
 * under load, and the same values. docs/reference/metrics.md lists the differences, with reasons.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import {
  asReference,
  etcd,
  PROJECT,
  skipReason,
  underTest,
  type ServerBinary,
} from "../../support/binaries.ts";
import type { EtcdClient } from "../../support/client.ts";
import { Cluster, eventually } from "../../support/cluster.ts";
import { askGateway } from "../../support/gateway.ts";
import {
  familyOf,
  hasSeries,
  type MetricsPage,
  metricsOf,
  MIXIN_SERIES,
  nameOf,
} from "../../support/metrics-page.ts";
import { freePort } from "../../support/ports.ts";
import { type Server, TestServers } from "../../support/servers.ts";
import { ROWS } from "./auth-table.ts";

const skip = skipReason();
const DOCS = readFileSync(join(PROJECT, "docs/reference/metrics.md"), "utf8");
const WITHIN_MS = 20_000;

/**
 * The names in the first column of a table of docs/reference/metrics.md; `go_*` matches all names
 * with this prefix.
 */
function listed(heading: string): (name: string) => boolean {
  const section = DOCS.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
  assert.ok(section !== undefined, `docs/reference/metrics.md has a section "${heading}"`);
  const names = [...section.matchAll(/^\| `([^`]+)`/gm)].map(([, name]) => name!);
  assert.ok(names.length > 0, `the section "${heading}" has a table`);
  return (name) =>
    names.some((each) => (each.endsWith("*") ? name.startsWith(each.slice(0, -1)) : name === each));
}
const isMissingByDesign = listed("Not kept");
const isAdded = (name: string): boolean =>
  ["Of Walnut", "Of Node"].some((heading) => listed(heading)(name));

/** Masks IDs, versions of the runtime and addresses of clients, which differ between servers. */
const masked = (key: string): string =>
  key
    .replaceAll(/"[0-9a-f]{10,16}"/g, '"ID"')
    .replaceAll(/"(?:go|node)[\d.]+"/g, '"RUNTIME"')
    .replaceAll(/"127\.0\.0\.1:\d+"/g, '"ADDRESS"');

/**
 * Walnut publishes a member's attributes in the format of 3.6, which 3.5 also accepts: see
 * docs/reference/metrics.md.
 */
const IS_ANNOUNCEMENT =
  /^etcd_server_apply_duration_seconds\w*\{.*op="(?:PUT"[^}]*version="v2"|ClusterMemberAttrSet"|ClusterVersionSet")/;

/**
 * Names with types, and series with labels, a histogram with its bounds in one line. Without the
 * families to ignore.
 */
function shapeOf(page: MetricsPage, isIgnored: (family: string) => boolean): Set<string> {
  const lines = new Map<string, string>();
  for (const [name, { type }] of page.families) {
    if (!isIgnored(name)) lines.set(name, `${type} ${name}`);
  }
  for (const key of page.series.keys()) {
    if (isIgnored(familyOf(page, key)) || IS_ANNOUNCEMENT.test(key)) continue;
    const bucket = key.replace(/,?le="[^"]*"/, "");
    const bound = /le="([^"]*)"/.exec(key)?.[1];
    lines.set(bucket, bound === undefined ? bucket : `${lines.get(bucket) ?? bucket} ${bound}`);
  }
  return new Set([...lines.values()].map(masked));
}

function assertSameShape(
  theirs: MetricsPage,
  ours: MetricsPage,
  isIgnored: (name: string) => boolean = () => false,
): void {
  const found = shapeOf(ours, (name) => isAdded(name) || isIgnored(name));
  const expected = shapeOf(theirs, (name) => isMissingByDesign(name) || isIgnored(name));
  assert.deepEqual(
    {
      missing: [...expected].filter((line) => !found.has(line)),
      more: [...found].filter((line) => !expected.has(line)),
    },
    { missing: [], more: [] },
  );
}

/** Does the same work on etcd and on the server under test, at the same time. */
async function onBoth<T>(
  t: TestContext,
  flags: readonly string[],
  work: (server: Server) => Promise<T>,
): Promise<[T, T]> {
  const testServers = TestServers.for(t);
  const run = async (binary: ServerBinary): Promise<T> =>
    work(await testServers.start(binary, await testServers.memberConfig(), { flags }));
  return Promise.all([run(etcd("newest")), run(asReference(underTest()))]);
}

/** Waits for the cluster version: before it is decided, a few series are missing. */
const settled = (server: Server): Promise<MetricsPage> =>
  eventually("the series etcd_cluster_version", WITHIN_MS, async () => {
    const page = await metricsOf(server.address);
    return [...page.series.keys()].some((key) => key.startsWith("etcd_cluster_version"))
      ? page
      : "no version";
  });

for (const flags of [[], ["--metrics=extensive"]]) {
  test(
    `an idle server has the same series as etcd, with initial values ${flags.join(" ")}`,
    { skip },
    async (t) => {
      const [theirs, ours] = await onBoth(t, flags, settled);
      assert.ok(theirs.series.size > 1_300, `etcd has ${theirs.series.size} series`);
      assertSameShape(theirs, ours);
      for (const [name, { help }] of ours.families) {
        assert.ok(help.length > 0, `${name} has no help`);
      }
      const zeros = [...ours.series].filter(([key]) =>
        key.startsWith("grpc_server_handled_total{"),
      );
      assert.ok(zeros.length >= 748, `${zeros.length} series by method and status`); // 3.7 has more
      assert.ok(zeros.every(([, value]) => value === 0));
      // The page is sorted by name.
      const keys = [...ours.families.keys()];
      assert.deepEqual(keys, [...keys].sort());
    },
  );
}

/**
 * Calls with random effects: how much of a snapshot is sent before its reader cancels, and attempts
 * to connect to an added member.
 */
const RANDOM_CALLS = new Set(["Maintenance.Snapshot", "Cluster.MemberAdd of a learner"]);

/** Makes the other calls of the API, most of them several times with different results. */
async function load(client: EtcdClient): Promise<void> {
  for (let i = 0; i < 300; i++) await client.put(`k/${i % 100}`, "v".repeat(100));
  for (const { name, form, path, request } of ROWS) {
    if (RANDOM_CALLS.has(name)) continue;
    if (form === "unary") await client.send(path, request);
    else await client.first(form, path, request);
  }
  const watch = client.watch();
  watch.create({ key: Buffer.from("w") });
  await watch.count(1);
  for (let i = 0; i < 100; i++) await client.put("w", "v");
  await watch.until(
    (answers) => answers.flatMap(({ events }) => events ?? []).length >= 100,
    "100 events were received",
  );
  await client.call("LeaseGrant", { TTL: 600, ID: 9 });
  await client.call("Put", { key: Buffer.from("leased"), lease: 9 });
  await client.call("LeaseRevoke", { ID: 9 });
}

/**
 * Metrics whose values differ between servers, such as times and file sizes.
 * docs/reference/metrics.md explains them.
 */
const INCOMPARABLE =
  /^(?:go_|nodejs_|process_|promhttp_|os_fd_|etcd_disk_wal_write_bytes_total|etcd_debugging_mvcc_db_compaction_last|\w+_disk_backend_commit_)/;
/** Streams that the client cancels: etcd counts them with varying codes. */
const CANCELED = /grpc_method="(?:Snapshot|Observe|LeaseKeepAlive|Watch)"/;

/**
 * Equal except for small differences by timers. The growth of `db` depends on the number of commits
 * for the same puts.
 */
const isSimilar = (key: string, one: number, other: number): boolean => {
  const share = key.startsWith("etcd_mvcc_db_total_size") ? 0.5 : 0.1;
  return Math.abs(one - other) <= Math.max(3, share * Math.abs(one));
};

test(
  "after all kinds of calls the same series exist, with the same values",
  { skip },
  async (t) => {
    const [theirs, ours] = await onBoth(t, [], async (server) => {
      await load(server.client);
      await askGateway(server.address, {
        path: "/v3/kv/put",
        body: '{"key":"YQ==","value":"Yg=="}',
      });
      await askGateway(server.address, { path: "/v3/kv/put", body: "{" });
      for (const path of ["health", "readyz", "livez"]) {
        await fetch(`http://${server.address}/${path}`);
      }
      return metricsOf(server.address);
    });
    assertSameShape(theirs, ours, (name) => name === "grpc_server_handled_total");
    const compared = [...theirs.series].filter(
      ([key]) =>
        ours.series.has(key) &&
        !/_(?:bucket|sum)$/.test(nameOf(key)) &&
        !INCOMPARABLE.test(key) &&
        !CANCELED.test(key),
    );
    assert.ok(compared.length > 800, `${compared.length} values are compared`);
    const different = compared.filter(
      ([key, value]) => !isSimilar(key, value, ours.series.get(key)!),
    );
    assert.deepEqual(
      different.map(([key, value]) => `${key}: etcd ${value}, Walnut ${ours.series.get(key)}`),
      [],
    );
  },
);

/** The status and the headers that describe the body of a scrape. */
async function scrape(
  address: string,
  path: string,
  headers: Readonly<Record<string, string>>,
): Promise<string> {
  const {
    status,
    headers: received,
    body,
  } = await askGateway(address, { method: "GET", path, headers });
  // Newer releases of Go's client add the escaping.
  const type = received["content-type"]?.split("; ").slice(0, 3).join("; ");
  return `${status} ${type} ${received["content-encoding"] ?? "plain"} ${body === "" ? "empty" : "with a body"}`;
}

const OPEN_METRICS =
  "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";

test(
  "scrapers get the same status and headers as from etcd, on every port",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const answers: string[][] = [];
    for (const binary of [etcd("newest"), underTest()]) {
      const memberConfig = await testServers.memberConfig();
      const metricsPort = await freePort();
      const flags = [`--listen-metrics-urls=http://127.0.0.1:${metricsPort}`];
      const server = await testServers.start(binary, memberConfig, { flags });
      const results: string[] = [];
      for (const port of [memberConfig.clientPort, metricsPort, memberConfig.peerPort]) {
        const address = `127.0.0.1:${port}`;
        for (const accept of ["*/*", "text/plain", "application/json", OPEN_METRICS]) {
          for (const encoding of ["identity", "gzip", "deflate, gzip;q=0.5", "br"]) {
            results.push(
              await scrape(address, "/metrics", { accept, "accept-encoding": encoding }),
            );
          }
        }
      }
      answers.push(results);
      const [metricsPage, clientPage] = [
        await metricsOf(`127.0.0.1:${metricsPort}`),
        await metricsOf(server.address),
      ];
      assert.deepEqual(
        [...metricsPage.series.keys()].map(masked),
        [...clientPage.series.keys()].map(masked),
      );
    }
    assert.deepEqual(answers[1], answers[0]);
    assert.ok(
      answers[1]!.includes("200 text/plain; version=0.0.4; charset=utf-8 gzip with a body"),
    );
  },
);

/**
 * Kills and restarts one of three members, which then receives a snapshot. Returns the metrics of
 * the leader and of a follower.
 */
async function clusterPages(
  testServers: TestServers,
  binary: ServerBinary,
): Promise<Record<"leader" | "follower", MetricsPage>> {
  const cluster = await Cluster.start(testServers, [binary, binary, binary], {
    snapshotCount: 50,
    flags: ["--experimental-snapshot-catchup-entries=5", "--metrics=extensive"],
  });
  const leader = await cluster.leader();
  const [killed, follower] = cluster.others(leader);
  for (let i = 0; i < 100; i++) await leader.client.put(`k/${i}`, "v");
  await killed!.kill();
  for (let i = 0; i < 80; i++) await leader.client.put(`k/${i}`, "v");
  await cluster.restart(killed!);
  await cluster.caughtUp(killed!);
  return eventually("the round trip times between members", 60_000, async () => {
    const pages = {
      leader: await metricsOf(leader.address),
      follower: await metricsOf(follower!.address),
    };
    const measured = Object.values(pages).every(({ families }) =>
      families.has("etcd_network_peer_round_trip_time_seconds"),
    );
    return measured ? pages : "no round trip";
  });
}

/**
 * Metrics that depend on which member started first: messages and stream requests that arrived too
 * early, and the cluster version before the members are connected. Received bytes are included
 * because etcd counts keep-alives as those of a member 0.
 */
const START_DEPENDENT = new Set([
  "etcd_network_peer_sent_failures_total",
  "etcd_network_peer_received_failures_total",
  "etcd_network_peer_received_bytes_total",
  "etcd_cluster_version",
]);
const dependsOnStart = (name: string): boolean => START_DEPENDENT.has(name);

test(
  "members of a cluster have the same metrics about their peers as etcd",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const theirs = await clusterPages(testServers, etcd("newest"));
    const ours = await clusterPages(testServers, asReference(underTest()));
    for (const role of ["leader", "follower"] as const) {
      assertSameShape(theirs[role], ours[role], dependsOnStart);
      const versions = [...ours[role].series].filter(
        ([key, value]) => key.startsWith("etcd_cluster_version{") && value === 1,
      );
      assert.equal(versions.length, 1, "one cluster version");
    }
    assert.deepEqual(
      MIXIN_SERIES.filter((selector) => !hasSeries(ours.leader, selector)),
      [],
    );
    for (const { series } of [theirs.leader, ours.leader]) {
      const sum = (name: string): number =>
        [...series].reduce(
          (total, [key, value]) => (nameOf(key) === `etcd_network_${name}` ? total + value : total),
          0,
        );
      assert.equal(sum("active_peers"), 2);
      assert.ok(sum("disconnected_peers_total") >= 1);
      assert.ok(sum("peer_sent_failures_total") >= 1);
      assert.ok(sum("peer_sent_bytes_total") > 10_000);
      assert.ok(sum("peer_received_bytes_total") > 5_000);
      assert.equal(sum("snapshot_send_success"), 1);
      assert.equal(sum("snapshot_send_total_duration_seconds_count"), 1);
    }
  },
);
