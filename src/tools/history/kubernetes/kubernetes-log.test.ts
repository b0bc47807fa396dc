/** A log as etcd writes it for Kubernetes: request IDs without times, and transactions with objects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PassingClock } from "../../../base/platform/test-support/passing-clock.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { WAL_DIRECTORY, WalFixture } from "../../../storage/wal/test-support/fixture.ts";
import {
  storedCbor,
  storedObject,
  type Fields,
} from "../../../readers/kubernetes/test-support/stored-object.ts";
import { indexAtTime } from "../../../readers/log/times/index-at-time.ts";
import type { EntryDependencies } from "../../../readers/log/entries/read-entries.ts";
import { readLog } from "../test-support/read-log.ts";

const START = Date.UTC(2026, 11, 21, 14) / 1000;
type Request = Parameters<typeof InternalRaftRequest.fromPartial>[0];

/** @param value undefined deletes the key */
function write(name: string, revision: number, value?: Uint8Array): Request {
  const key = utf8FromText(name);
  const request =
    value === undefined
      ? { $case: "requestDeleteRange" as const, value: { key } }
      : { $case: "requestPut" as const, value: { key, value } };
  return {
    txn: {
      compare: [{ key, target: 2, targetUnion: { $case: "modRevision", value: revision } }],
      success: [{ request }],
      failure: revision === 0 ? [] : [{ request: { $case: "requestRange", value: { key } } }],
    },
  };
}

const time = (second: number): Fields => [[1, START + second]];
const manager = (name: string, second: number): Fields[number] => [17, [[1, name], [4, time(second)]]]; // prettier-ignore
const pod = (name: string, ...metadata: Fields): Uint8Array =>
  storedObject("v1", "Pod", [[1, [[1, name], [3, "shop"], [8, time(10)], ...metadata]]]); // prettier-ignore
const renewal = (second: number): Request =>
  write(
    "/registry/leases/kube-system/leader",
    7,
    storedObject("coordination.k8s.io/v1", "Lease", [[1, [[1, "leader"], [3, "kube-system"]]], [2, [[4, time(second)]]]]), // prettier-ignore
  );

/** A lease is renewed at each even second, from 0 to 98. @param requests by their second */
async function writeCluster(requests: Readonly<Record<number, Request[]>>): Promise<WalFixture> {
  const fixture = new WalFixture();
  const wal = await fixture.create({ segmentBytes: 2048 });
  let index = 0;
  for (let second = 0; second < 100; second++) {
    for (const request of [
      ...(second % 2 === 0 ? [renewal(second)] : []),
      ...(requests[second] ?? []),
    ]) {
      const ID =
        (0x694dn << 48n) |
        (((BigInt(START - 86_400) * 1000n) % 2n ** 40n) * 256n + BigInt(++index));
      const data = InternalRaftRequest.encode(
        InternalRaftRequest.fromPartial({ ...request, header: { ID } }),
      ).finish();
      await wal.save({ term: 1, vote: 1n, commit: index }, [
        { type: EntryType.normal, term: 1, index, data },
      ]);
    }
  }
  await wal.close();
  return fixture;
}

function machineOf({ disk }: WalFixture, modifiedMs?: number): EntryDependencies {
  const clock = Object.assign(new PassingClock(), { wallNow: () => (START + 1000) * 1000 });
  const timesOf: EntryDependencies["timesOf"] = () =>
    Promise.resolve(modifiedMs === undefined ? undefined : { modifiedMs, createdMs: 0 });
  return { disk, clock, timesOf };
}

const POD = "/registry/pods/shop/web-1";

async function requestsOf(
  requests: Readonly<Record<number, Request[]>>,
  fromIndex = 0,
): Promise<string[]> {
  const { lines } = await readLog(machineOf(await writeCluster(requests)), WAL_DIRECTORY, {
    fromIndex,
  });
  return lines
    .map((line) => line.replace(/^.*?  -  /, ""))
    .filter((line) => !line.startsWith("update Lease"));
}

test("entries of an aged log are dated by the leases around them, across its segments", async () => {
  const fixture = await writeCluster({ 61: [write(POD, 9)] });
  const [oldest, ...others] = await fixture.names();
  await fixture.disk.removeFile(`${WAL_DIRECTORY}/${oldest}`);
  assert.ok(others.length > 3, others.join());
  const d = machineOf(fixture);
  const { lines } = await readLog(d, WAL_DIRECTORY);
  assert.ok(
    lines.includes(
      "32  ??  2026-12-21 between 14:01:00 and 14:01:04  \u00e2\u0080\u00a6694d  -  delete Pod shop/web-1",
    ),
  );
  assert.deepEqual(
    lines.filter((line) => !/ between \S+:\d\d:\d\d and /.test(line)),
    [],
  );
  const [fromMs, toMs] = [(START + 61) * 1000, (START + 61) * 1000];
  const near = await readLog(d, WAL_DIRECTORY, { fromMs, toMs, json: true });
  assert.deepEqual(
    near.lines.map((line) => (JSON.parse(line) as { summary: string }).summary),
    ["update Lease kube-system/leader", "delete Pod shop/web-1"],
  );
  assert.deepEqual(await indexAtTime(d, WAL_DIRECTORY, fromMs), {
    low: 30,
    high: 32,
    uncertainSince: fromMs - 1000,
  });
});

test("leases from after the last change of their file date nothing", async () => {
  const d = machineOf(await writeCluster({}), (START - 600) * 1000);
  const { lines } = await readLog(d, WAL_DIRECTORY);
  assert.deepEqual(
    lines.filter((line) => !line.includes("between 2026-12-20 14:00 and 2026-12-21 13:50")),
    [],
  );
});

test("a client is named only for a write that gave it a new time", async () => {
  const created = manager("kubectl-run", 10);
  const labelled = manager("kubectl-label", 20);
  const deleted: Fields = [[9, time(70)], [10, 30]]; // prettier-ignore
  const requests = {
    10: [write(POD, 0, pod("web-1", created))],
    20: [write(POD, 5, pod("web-1", created, labelled))],
    21: [write(POD, 6, pod("web-1", created, labelled))],
    30: [write(POD, 7, pod("web-1", created, labelled, manager("unknown", 30)))],
    40: [write(POD, 8, pod("web-1", created, labelled, ...deleted))],
    42: [write(POD, 9, pod("web-1", created, manager("kubelet", 42), ...deleted)), write(POD, 10)],
    80: [write("/registry/pods/shop/web-2", 0, pod("web-2", created))],
    90: [{ put: { key: utf8FromText(POD), value: pod("web-1", created) } }],
  };
  const expected = [
    "create Pod shop/web-1 by kubectl-run",
    "update Pod shop/web-1 by kubectl-label",
    "update Pod shop/web-1",
    "update Pod shop/web-1",
    "start to delete Pod shop/web-1",
    "update Pod shop/web-1 (terminating) by kubelet",
    "delete Pod shop/web-1",
    "create Pod shop/web-2",
    `put "${POD}" Pod (${pod("web-1", created).length} bytes)`,
  ];
  assert.deepEqual(await requestsOf(requests), expected);
  assert.deepEqual(await requestsOf(requests, 8), expected.slice(1), "the creation is not read");
  assert.deepEqual(
    await requestsOf(requests, 14),
    expected.slice(2),
    "nor is the change by kubectl-label",
  );
});

test("deletions and encrypted objects are named by their keys; other clients' transactions stay as they are", async () => {
  const deletions = [
    "minions/n1",
    "services/specs/shop/web",
    "networkpolicies/shop/a",
    "storageclasses/fast",
  ];
  const widget = {
    apiVersion: "example.com/v1",
    kind: "Widget",
    metadata: { name: "w", namespace: "shop" },
  };
  const widgetKey = "/registry/example.com/widgets/shop/w";
  const requests = [
    ...deletions.map((key) => write(`/registry/${key}`, 3)),
    write("/registry/secrets/shop/login", 0, utf8FromText("k8s:enc:aescbc:v1:key1:…")),
    write(widgetKey, 3),
    write(widgetKey, 0, storedCbor(widget)),
    write(widgetKey, 4),
    write("/app/pods/a", 3),
  ];
  assert.deepEqual(await requestsOf({ 5: requests }), [
    "delete Node n1",
    "delete Service shop/web",
    "delete NetworkPolicy shop/a",
    "delete StorageClass fast",
    "create Secret shop/login",
    "delete widgets.example.com shop/w",
    "create Widget shop/w",
    "delete Widget shop/w",
    'txn if modRevision("/app/pods/a") = 3 then [delete "/app/pods/a"] else [range "/app/pods/a"]',
  ]);
});

test("if the server purges segments while they are read, `log` says so", async () => {
  const requests = { 1: [write(POD, 0, pod("web-1"))], 99: [write(POD, 9)] };
  /** Returns a function that removes all segments but the last. */
  const purgeOf = async (fixture: WalFixture): Promise<() => true> => {
    const names = (await fixture.names()).slice(0, -1);
    return () => {
      for (const name of names.splice(0)) void fixture.disk.removeFile(`${WAL_DIRECTORY}/${name}`);
      return true;
    };
  };
  const first = await writeCluster(requests);
  const { notes, lines, damaged } = await readLog(
    machineOf(first),
    WAL_DIRECTORY,
    {},
    await purgeOf(first),
  );
  assert.match(
    notes.join("\n"),
    /^entries \d+ to \d+ are missing: the server purged them while the log was read$/,
  );
  assert.deepEqual([damaged, lines.at(-1)?.endsWith("delete Pod shop/web-1")], [false, true]);
});

test("a namespace selects its objects, itself, and the ranges that may have had some of them", async () => {
  const range = (key: string, rangeEnd: string): Request => ({
    deleteRange: { key: utf8FromText(key), rangeEnd: utf8FromText(rangeEnd) },
  });
  const selected = [
    write(POD, 9),
    write("/registry/namespaces/shop", 9),
    write("/registry/example.com/widgets/shop/w", 9),
    range("/registry/pods/", "/registry/pods0"),
    range("/registry/pods/shop/", "/registry/pods/shop0"),
    range("/registry/pods/bank/", "/registry/pods/zoo"),
  ];
  const others = [
    write("/registry/pods/shop2/web-1", 9),
    write("/registry/pods/bank/shop", 9),
    write("/registry/minions/shop", 9),
    range("/registry/pods/bank/", "/registry/pods/bank0"),
    range("shop/", "shop0"),
  ];
  const d = machineOf(await writeCluster({ 1: selected, 3: others }));
  const { lines } = await readLog(d, WAL_DIRECTORY, { namespace: "shop" });
  assert.deepEqual(
    lines.map((line) => Number.parseInt(line, 10)),
    [2, 3, 4, 5, 6, 7],
  );
  const none = await readLog(d, WAL_DIRECTORY, { namespace: "farm", fromIndex: 8 });
  assert.deepEqual([none.lines, none.notes], [[], ["no request in the log matches"]]);
});
