/**
 * Calls whose answers differ between etcd 3.5, 3.6 and 3.7, for a new server. Unlike the other
 * comparisons, this one keeps the fields that 3.6 added and the exact form of errors.
 */
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import type { EtcdVersion } from "../../../src/base/versions/server.ts";
import { CHEAP_PASSWORDS } from "../../support/auth.ts";
import { PROJECT, type ServerBinary } from "../../support/binaries.ts";
import { eventually } from "../../support/cluster.ts";
import { askGateway } from "../../support/gateway.ts";
import { metricsOf, nameOf } from "../../support/metrics-page.ts";
import type { Server, TestServers } from "../../support/servers.ts";

/** Answers by the name of the call. */
export type Answers = Record<string, string>;

export interface Recording {
  readonly release: string;
  readonly command: string;
  readonly answers: Answers;
}

/** The versions with a recording. */
export const RECORDED = ["3.6", "3.7"] as const satisfies readonly EtcdVersion[];

export const recordingPath = (version: EtcdVersion): string =>
  join(PROJECT, "test/server/api", "recordings", `answers-${version}.json`);
export const recordingOf = (version: EtcdVersion): Recording =>
  JSON.parse(readFileSync(recordingPath(version), "utf8")) as Recording;

/** Starts a server, makes all calls and stops it. */
export async function answersOf(testServers: TestServers, binary: ServerBinary): Promise<Answers> {
  const server = await testServers.start(binary, await testServers.memberConfig(), {
    flags: CHEAP_PASSWORDS,
  });
  const calls = new Calls(server);
  await eventually("the storage version", 60_000, async () => {
    const { cluster, storage } = await versionsOf(server);
    return cluster === storage ? true : `the cluster has ${cluster}, the storage ${storage}`;
  });
  for (const part of [ranges, transactions, maintenance, transport, permissions, metrics]) {
    await part(calls);
  }
  await server.stop();
  return calls.answers;
}

async function versionsOf({ address }: Server): Promise<{ cluster: string; storage: string }> {
  const { body } = await askGateway(address, { method: "GET", path: "/version" });
  const { etcdcluster, storage } = JSON.parse(body) as { etcdcluster: string; storage: string };
  return { cluster: etcdcluster, storage };
}

/** Fields that depend on the member or the moment. */
const OMITTED = new Set(
  "header blob remaining_bytes dbSize dbSizeInUse leader raftIndex raftTerm raftAppliedIndex token".split(
    " ",
  ),
);

class Calls {
  readonly server: Server;
  readonly answers: Answers = {};

  constructor(server: Server) {
    this.server = server;
  }

  /** Calls the gateway and notes the status and each different line of the answer. @returns the body */
  async note(
    name: string,
    path: string,
    request: object = {},
    token?: string,
    linesMax?: number,
  ): Promise<string> {
    const headers = token === undefined ? {} : { authorization: token };
    const call = { path: `/v3/${path}`, body: JSON.stringify(request), headers };
    const { status, body } = await askGateway(this.server.address, call, linesMax);
    const lines = body
      .trimEnd()
      .split("\n")
      .map((line) =>
        JSON.stringify(JSON.parse(line), (field, value: unknown) =>
          OMITTED.has(field) ? undefined : value,
        ),
      );
    this.answers[name] =
      `${status} ${evenSpaces([...new Set(lines)].join(" ")).replaceAll('"', "'")}`;
    return body;
  }

  async login(name: string): Promise<string> {
    const body = await this.note(`login of ${name}`, "auth/authenticate", { name, password: name });
    return (JSON.parse(body) as { token: string }).token;
  }
}

/** Go's protobuf library varies the spaces in its texts from build to build. */
const evenSpaces = (text: string): string => text.replaceAll(/[ \u00a0]+/g, " ");

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const [A, B, MISSING] = [base64("a"), base64("b"), base64("missing")];
const KEYS = { key: A, range_end: base64("c"), keys_only: true };

async function ranges(calls: Calls): Promise<void> {
  await calls.note("grant", "lease/grant", { ID: 7, TTL: 600 });
  for (const key of [A, B, A]) await calls.note("put", "kv/put", { key, value: key, lease: 7 });
  for (const [name, request] of Object.entries({
    "of a range": KEYS,
    "of one key": { key: A, keys_only: true },
    "at an old revision": { ...KEYS, revision: 3 },
    "sorted by version": { ...KEYS, sort_target: "VERSION", sort_order: "DESCEND" },
    "sorted by value": { ...KEYS, sort_target: "VALUE", limit: 1 },
  })) {
    const read = { request_range: request };
    await calls.note(`keys ${name}`, "kv/range", request);
    await calls.note(`keys ${name}, in a read-only transaction`, "kv/txn", { success: [read] });
    await calls.note(`keys ${name}, in a nested transaction`, "kv/txn", {
      success: [{ request_txn: { success: [read] } }],
    });
  }
  const compare = [{ key: A, range_end: KEYS.range_end, target: "LEASE", lease: 7 }];
  await calls.note("compare of leases", "kv/txn", { compare });
  await calls.note("unknown sort order", "kv/range", { key: A, sort_order: 3 });
  await calls.note("unknown sort order in a transaction", "kv/txn", {
    failure: [{ request_range: { key: A, sort_order: -1 } }],
  });
  await calls.note(
    "watch at a negative revision",
    "watch",
    { create_request: { key: A, start_revision: -1 } },
    undefined,
    1,
  );
}

async function transactions(calls: Calls): Promise<void> {
  const success = [
    { request_range: { key: A, revision: 99 } },
    { request_put: { key: A, lease: 8 } },
  ];
  await calls.note("invalid range before an invalid put", "kv/txn", { success });
  const put = { key: MISSING, ignore_value: true, lease: 8 };
  await calls.note("put without its key and its lease", "kv/txn", {
    success: [{ request_put: put }],
  });
}

async function maintenance(calls: Calls): Promise<void> {
  await calls.note("status", "maintenance/status");
  for (const revision of [0, 3, -1]) {
    await calls.note(`hash at ${revision}`, "maintenance/hashkv", { revision });
  }
  await calls.note("snapshot", "maintenance/snapshot");
  const alarm = { memberID: 171, alarm: "NOSPACE" };
  await calls.note("alarm", "maintenance/alarm", { ...alarm, action: "ACTIVATE" });
  await calls.note("status with an alarm", "maintenance/status");
  const nested = { success: [{ request_txn: { success: [{ request_put: { key: A } }] } }] };
  await calls.note("nested put with an alarm", "kv/txn", nested);
  for (const path of [
    "/health",
    "/health?exclude=NOSPACE",
    "/livez?verbose",
    "/readyz",
    "/readyz/non_learner?verbose",
  ]) {
    const { status, body } = await askGateway(calls.server.address, { method: "GET", path });
    calls.answers[`${path} with an alarm`] = `${status} ${body.replaceAll('"', "'")}`;
  }
  await noteSeries(calls, "series of an active alarm", /^etcd_debugging_server_alarms/);
  await calls.note("disarm", "maintenance/alarm", { ...alarm, action: "DEACTIVATE" });
  await noteSeries(calls, "series of a disarmed alarm", /^etcd_debugging_server_alarms/);
}

async function transport({ server, answers }: Calls): Promise<void> {
  for (const path of ["/v3", "/v3//kv/put"]) {
    const { status, headers } = await askGateway(server.address, { path });
    answers[`redirect from ${path}`] = `${status} ${headers.location}`;
  }
  const truncated = await server.client.send(
    "/etcdserverpb.KV/Put",
    Uint8Array.of(0x0a, 0x05, 0x01),
  );
  answers["truncated message"] =
    truncated.kind === "error" ? `${truncated.code} ${evenSpaces(truncated.text)}` : "ok";
  answers["client version that is not UTF-8"] = await statusWithClientVersion(server, "3.\u00ff");
}

/** Calls Status over HTTP/2 directly, because gRPC's client sends only ASCII. */
async function statusWithClientVersion({ address }: Server, version: string): Promise<string> {
  const session = connect(`http://${address}`);
  try {
    return await new Promise((resolve, reject) => {
      const stream = session.request({
        ":method": "POST",
        ":path": "/etcdserverpb.Maintenance/Status",
        "content-type": "application/grpc",
        "client-api-version": version,
      });
      const onFields = ({
        "grpc-status": code,
        "grpc-message": text = "",
      }: Readonly<Record<string, unknown>>): void => {
        if (typeof code === "string") resolve(`${code} ${String(text)}`);
      };
      session.on("error", reject);
      stream.on("response", onFields).on("trailers", onFields).on("error", reject).resume();
      stream.end(Buffer.alloc(5));
    });
  } finally {
    session.destroy();
  }
}

async function permissions(calls: Calls): Promise<void> {
  for (const name of ["root", "alice"]) {
    await calls.note(`add ${name}`, "auth/user/add", { name, password: name });
  }
  await calls.note("add role", "auth/role/add", { name: "root" });
  await calls.note("grant permission", "auth/role/grant", { name: "root", perm: { key: A } });
  await calls.note("grant role", "auth/user/grant", { user: "root", role: "root" });
  await calls.note("role root", "auth/role/get", { role: "root" });
  await calls.note("enable", "auth/enable");
  const [root, alice] = [await calls.login("root"), await calls.login("alice")];
  const paths = [
    "auth/status",
    ...["status", "hash", "hashkv", "defragment", "snapshot"].map((name) => `maintenance/${name}`),
  ];
  for (const [caller, token] of Object.entries({
    nobody: undefined,
    "an invalid token": "x",
    alice,
  })) {
    for (const path of paths) await calls.note(`${path} by ${caller}`, path, {}, token);
  }
  for (const prefix of ["Bearer ", "bearer ", "Bearer Bearer "]) {
    await calls.note(`token after '${prefix}'`, "kv/range", { key: MISSING }, prefix + root);
  }
}

async function metrics(calls: Calls): Promise<void> {
  await noteSeries(calls, "feature gates", /^etcd_server_feature_enabled/);
  await noteSeries(calls, "known peers", /^etcd_network_known_peers/);
  await noteSeries(
    calls,
    "messages sent for Hash, which always failed",
    /^grpc_server_msg_sent_total.*"Hash"/,
  );
  await noteSeries(calls, "calls of RangeStream", /^grpc_server_started_total.*RangeStream/);
  await noteSeries(
    calls,
    "timed requests",
    /^etcd_server_request_duration_seconds_count.*"(?:Put|ReadonlyTxn|Alarm|LeaseGrant)"/,
  );
  const { series } = await metricsOf(calls.server.address);
  const names = [...series.keys()]
    .map(nameOf)
    .filter((name) => /range_total|(?:_range|_request|_send_loop)\w+_count/.test(name));
  calls.answers["metrics of ranges, requests and watches"] = [...new Set(names)].join(" ");
}

async function noteSeries(
  { server, answers }: Calls,
  name: string,
  pattern: RegExp,
): Promise<void> {
  const { series } = await metricsOf(server.address);
  const lines = [...series]
    .filter(([key]) => pattern.test(key))
    .map(([key, value]) => `${key} ${value}`);
  answers[name] = lines
    .join("; ")
    .replaceAll(/"[0-9a-f]{10,16}"/g, "ID")
    .replaceAll('"', "");
}
