/**
 * The JSON gateway: requests, streams and websockets get the same answers from Walnut as from etcd
 * 3.5.30.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";
import { WebSocket } from "ws";
import { asReference, reference, skipReason, underTest } from "../../support/binaries.ts";
import {
  askGateway,
  askToCompare,
  describeGatewayAnswer,
  describeJson,
  type GatewayRequest,
} from "../../support/gateway.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers, type Server } from "../../support/servers.ts";
import { versionsSettled } from "../../support/versions.ts";
import { compareGateways } from "../../campaigns/api/gateway-differential.ts";
import { GATEWAY_TABLE } from "./gateway-table.ts";

const describeRequest = ({
  method = "POST",
  path,
  headers,
  body = "",
}: (typeof GATEWAY_TABLE)[number]): string =>
  `${method} ${path} ${headers === undefined ? "" : JSON.stringify(headers)} ${JSON.stringify(String(body).slice(0, 120))}`;

/** etcd's default, and not Walnut's. */
const ALL_ORIGINS = "--cors=*";

async function pair(
  testServers: TestServers,
  flags: readonly string[] = [ALL_ORIGINS],
): Promise<[Server, Server]> {
  const servers = await testServers.startPair(reference(), asReference(underTest()), { flags });
  await versionsSettled(servers);
  return servers;
}

test(
  "requests to every path get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const [etcdServer, testedServer] = await pair(TestServers.for(t));
    const differences: string[] = [];
    const statuses = new Map<number, number>();
    const rejectedWrites: Record<string, number> = {};
    for (const row of GATEWAY_TABLE) {
      const answers = await askToCompare(etcdServer.address, testedServer.address, row);
      if (answers === "rejected write") {
        rejectedWrites[row.path] = (rejectedWrites[row.path] ?? 0) + 1;
        continue;
      }
      const [first, second] = answers;
      if (first.status === 0 || second.status === 0) {
        differences.push(`${describeRequest(row)}: no answer`);
      }
      statuses.set(first.status, (statuses.get(first.status) ?? 0) + 1);
      const [expected, found] = [first, second].map((answer) =>
        describeGatewayAnswer(answer, row.masked),
      );
      if (expected !== found) {
        differences.push(`${describeRequest(row)}\n  etcd:  ${expected}\n  found: ${found}`);
      }
    }
    t.diagnostic(
      `${GATEWAY_TABLE.length} requests; by status: ${JSON.stringify(Object.fromEntries(statuses))}`,
    );
    assert.equal(
      differences.length,
      0,
      `${differences.length} differences\n${differences.join("\n")}`,
    );
    // Only these rows have unknown input that may stand for a guarded field.
    assert.deepEqual(rejectedWrites, {
      "/v3/auth/role/grant": 13,
      "/v3/kv/txn": 51,
      "/v3/lease/grant": 1,
    });
  },
);

test(
  "2,000 random requests, invalid ones included, get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const [etcdServer, testedServer] = await pair(TestServers.for(t));
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const requests = Number(process.env["WALNUT_REQUESTS"] ?? 2_000);
    const { statuses } = await compareGateways(
      { seed, requests },
      etcdServer.address,
      testedServer.address,
    );
    t.diagnostic(`seed ${seed}: by status ${JSON.stringify(Object.fromEntries(statuses))}`);
    assert.ok((statuses.get(200) ?? 0) > requests / 8, "many requests were valid");
    assert.ok((statuses.get(400) ?? 0) > requests / 8, "many requests were invalid");
  },
);

/** Sends a request to both servers, compares their answers and returns a description of them. */
async function askBoth(
  servers: readonly Server[],
  request: GatewayRequest,
  leaveAfter?: number,
): Promise<string> {
  const ask = async ({ address }: Server): Promise<string> =>
    describeGatewayAnswer(await askGateway(address, request, leaveAfter), ["ID"]);
  const [first, found] = await Promise.all(servers.map(ask));
  let expected = first;
  // When a deadline passes, etcd sometimes reports the end of its internal stream instead. Only
  // etcd is asked again.
  while (expected!.includes("RST_STREAM") && !found!.includes("RST_STREAM")) {
    expected = await ask(servers[0]!);
  }
  assert.equal(found, expected, `${request.path} ${String(request.body)}`);
  return expected!;
}

const CREATE = { create_request: { key: "Zm9v", start_revision: "1", prev_kv: true } };
const put = (value: string): GatewayRequest => ({
  path: "/v3/kv/put",
  body: JSON.stringify({ key: "Zm9v", value }),
});

test(
  "streams over chunked bodies get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const servers = await pair(TestServers.for(t));
    await askBoth(servers, put("YQ=="));
    await askBoth(servers, put("Yg=="));
    await askBoth(servers, { path: "/v3/kv/deleterange", body: '{"key":"Zm9v"}' });
    const watch = (body: object | string, headers = {}): GatewayRequest => ({
      path: "/v3/watch",
      body: typeof body === "string" ? body : JSON.stringify(body),
      headers,
    });
    const history = await askBoth(servers, watch(CREATE), 2);
    assert.match(history, /"type":"DELETE"/);
    await askBoth(
      servers,
      watch(`${JSON.stringify(CREATE)} {"create_request":{"key":"eA=="}} x`),
      3,
    );
    await askBoth(servers, watch(CREATE, { "grpc-timeout": "500m" }));
    // The members of the union with their other names, and as Go's `encoding/json` writes them:
    // etcd ignores the latter and creates no watcher.
    await askBoth(servers, watch({ createRequest: { key: "Zm9v", startRevision: "1" } }), 2);
    await askBoth(
      servers,
      watch({ RequestUnion: { CreateRequest: CREATE.create_request } }, { "grpc-timeout": "300m" }),
    );
    await askBoth(servers, watch(CREATE, { "grpc-timeout": "1n" }));
    await askBoth(servers, watch("", { "grpc-timeout": "300m" }));
    await askBoth(servers, watch(CREATE, { "grpc-timeout": "1" }));
    await askBoth(servers, watch({ create_request: { key: "Yg==", range_end: "YQ==" } }), 1);
    await askBoth(
      servers,
      watch(
        '{"create_request":{"key":"eA=="}}{"cancel_request":{"watch_id":"0"}}{"cancel_request":{"watch_id":5}}',
      ),
      2,
    );
    await askBoth(servers, { path: "/v3/watch", method: "GET" });
    await askBoth(servers, { path: "/v3/lease/keepalive", body: '{"ID":1}{"ID":2}' });
    await askBoth(servers, { path: "/v3/lease/keepalive", body: "" });
  },
);

test(
  "a stream whose first message is invalid is rejected, unlike in etcd, where the client waits",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const testedServer = await testServers.start(underTest(), await testServers.memberConfig());
    for (const path of ["/v3/watch", "/v3/lease/keepalive"]) {
      const { status, body } = await askGateway(testedServer.address, { path, body: "x" });
      assert.equal(status, 400);
      assert.equal(
        describeJson(body),
        '{"code":3,"message":"invalid character \'x\' looking for beginning of value"}',
      );
    }
  },
);

test(
  "a snapshot is sent completely, with its hash and with etcd's headers",
  { skip: skipReason() },
  async (t) => {
    const servers = await pair(TestServers.for(t));
    const heads: string[] = [];
    for (const { address } of servers) {
      const answer = await askGateway(address, { path: "/v3/maintenance/snapshot", body: "{}" });
      heads.push(describeGatewayAnswer({ ...answer, body: "" }));
      const blobs = answer.body
        .trimEnd()
        .split("\n")
        .map((line) => (JSON.parse(line) as { result: { blob: string } }).result.blob);
      const hash = blobs.pop()!;
      const sum = createHash("sha256");
      for (const blob of blobs) sum.update(Buffer.from(blob, "base64"));
      assert.equal(hash, sum.digest("base64"));
    }
    assert.equal(heads[1], heads[0]);
  },
);

/** Messages to send over a websocket. */
interface Conversation {
  readonly path: string;
  readonly frames: readonly (string | Buffer)[];
  readonly protocols?: readonly string[];
  readonly headers?: Readonly<Record<string, string>>;
  /** The client closes the socket after this number of responses; by default the server closes it. */
  readonly closeAfter?: number;
  /**
   * Each message is sent after the response to the previous one: etcd answers progress requests and
   * others in random order.
   */
  readonly inTurns?: true;
}

/** Sends the messages and returns all responses as text. */
async function converse(
  { address }: Server,
  { path, frames, protocols = [], headers = {}, closeAfter, inTurns }: Conversation,
): Promise<string> {
  const socket = new WebSocket(`ws://${address}${path}`, [...protocols], { headers });
  const lines: string[] = [];
  socket.on("upgrade", (response) =>
    lines.push(`protocol ${String(response.headers["sec-websocket-protocol"])}`),
  );
  socket.on("open", () => {
    for (const frame of inTurns === true ? frames.slice(0, 1) : frames) socket.send(frame);
  });
  let count = 0;
  socket.on("message", (data, isBinary) => {
    lines.push(`${isBinary ? "binary" : "text"} ${describeJson((data as Buffer).toString())}`);
    if (++count === closeAfter) socket.close(1000);
    else if (inTurns === true && frames[count] !== undefined) socket.send(frames[count]!);
  });
  socket.on("unexpected-response", (_, response) => {
    lines.push(`rejected ${response.statusCode}`);
    socket.terminate();
  });
  socket.on("error", () => undefined);
  const code = await new Promise<number>((resolve) => socket.on("close", resolve));
  return [...lines, `closed ${code}`].join("\n");
}

test("websockets get the same answers as from etcd", { skip: skipReason() }, async (t) => {
  const servers = await pair(TestServers.for(t));
  await askBoth(servers, put("YQ=="));
  const create = '{"create_request":{"key":"Zm9v"}}';
  const conversations: readonly Conversation[] = [
    {
      path: "/v3/watch",
      frames: [create, '{"progress_request":{}}', '{"cancel_request":{"watch_id":0}}'],
      closeAfter: 3,
      inTurns: true,
    },
    { path: "/v3/watch", frames: [JSON.stringify(CREATE)], closeAfter: 2 },
    {
      path: "/v3/watch",
      frames: ['{"create_request":', `{"key":"Zm9v"}}${create}`],
      closeAfter: 2,
    },
    { path: "/v3/watch", frames: [Buffer.from(create)], closeAfter: 1 },
    { path: "/v3beta/watch", frames: [create], closeAfter: 1 },
    { path: "/v3/watch?method=GET", frames: [create], closeAfter: 1 },
    { path: "/v3/watch", frames: [create], protocols: ["Bearer", "abc"], closeAfter: 1 },
    { path: "/v3/watch", frames: [create], headers: { cookie: "token=abc" }, closeAfter: 1 },
    {
      path: "/v3/watch",
      frames: [create],
      headers: { authorization: "abc", "grpc-timeout": "1" },
      closeAfter: 1,
    },
    { path: "/v3/lease/keepalive", frames: ['{"ID":1}', '{"ID":2}'], closeAfter: 2 },
    // etcd 3.7 never answers this one (docs/reference/differences.md).
    ...(reference().version.startsWith("3.7.")
      ? []
      : [{ path: "/v3/kv/range", frames: ['{"key":"Zm9v"}'] }]),
    { path: "/v3/kv/range", frames: ['{"key":5}'] },
    { path: "/v3/nothing", frames: [] },
    { path: "/version", frames: [] },
    { path: "/nothing", frames: [] },
  ];
  for (const conversation of conversations) {
    const [expected, found] = await Promise.all(
      servers.map((server) => converse(server, conversation)),
    );
    assert.equal(found, expected, JSON.stringify(conversation));
  }
});

test(
  "tokens are accepted in the same headers and metadata as by etcd",
  { skip: skipReason() },
  async (t) => {
    const servers = await pair(TestServers.for(t));
    const call = async (
      path: string,
      body: object,
      headers: (server: Server) => Readonly<Record<string, string>>,
    ): Promise<string> => {
      const answers = await Promise.all(
        servers.map((server) =>
          askGateway(server.address, {
            path,
            body: JSON.stringify(body),
            headers: headers(server),
          }),
        ),
      );
      const [expected, found] = answers.map((answer) => describeGatewayAnswer(answer));
      assert.equal(found, expected, `${path} ${JSON.stringify(body)}`);
      return expected!;
    };
    const none = (): Readonly<Record<string, string>> => ({});
    await call("/v3/auth/user/add", { name: "root", password: "r" }, none);
    await call("/v3/auth/role/add", { name: "root" }, none);
    await call("/v3/auth/user/grant", { user: "root", role: "root" }, none);
    await call("/v3/auth/enable", {}, none);
    await call("/v3/auth/authenticate", { name: "root", password: "wrong" }, none);
    const tokens = new Map<Server, string>();
    for (const server of servers) {
      const request = { path: "/v3/auth/authenticate", body: '{"name":"root","password":"r"}' };
      const { body } = await askGateway(server.address, request);
      tokens.set(server, (JSON.parse(body) as { token: string }).token);
    }
    const variants: readonly ((token: string) => Readonly<Record<string, string>>)[] = [
      () => ({}),
      (token) => ({ authorization: token }),
      (token) => ({ authorization: `Bearer ${token}` }),
      (token) => ({ "grpc-metadata-token": token }),
      (token) => ({ "grpc-metadata-authorization": token }),
      (token) => ({ token }),
      (token) => ({ cookie: `token=${token}` }),
      (token) => ({ authorization: token, "grpc-metadata-token": "x" }),
      () => ({ authorization: "x" }),
    ];
    const statuses = new Set<string>();
    for (const headersOf of variants) {
      const headers = (server: Server): Readonly<Record<string, string>> =>
        headersOf(tokens.get(server)!);
      const status = (await call("/v3/kv/range", { key: "Zm9v" }, headers)).split("\n")[0]!;
      statuses.add(status);
      for (const path of [
        "/v3/maintenance/snapshot",
        "/v3/maintenance/status",
        "/v3/auth/user/list",
        "/v3/cluster/member/add",
      ]) {
        // Another test compares snapshots.
        if (path.endsWith("snapshot") && status === "200") continue;
        await call(path, {}, headers);
      }
    }
    assert.deepEqual([...statuses].sort(), ["200", "400", "401"]);
  },
);

test(
  "--cors and --host-whitelist allow the same origins and hosts as in etcd; --enable-grpc-gateway=false removes the paths",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const restricted = await pair(testServers, [
      "--cors",
      "http://a.example:80,https://b.example:443",
      "--host-whitelist",
      "c.example,127.0.0.1",
    ]);
    // Not "http://a.example": only Walnut takes it for the same origin as with the port 80.
    for (const origin of [
      "http://a.example:80",
      "http://a.example:81",
      "https://b.example:443",
      "x",
      undefined,
    ]) {
      for (const host of [
        "c.example",
        "c.example:99",
        "d.example",
        "127.0.0.1",
        "[::1]:80",
        "localhost",
      ]) {
        for (const [method, path] of [
          ["GET", "/version"],
          ["OPTIONS", "/v3/kv/range"],
          ["POST", "/v3/kv/range"],
          ["GET", "/nothing"],
        ] as const) {
          await askBoth(restricted, {
            method,
            path,
            body: "",
            headers: { host, ...(origin === undefined ? {} : { origin }) },
          });
        }
      }
    }
    const withoutGateway = await pair(testServers, [ALL_ORIGINS, "--enable-grpc-gateway=false"]);
    for (const path of ["/v3/kv/range", "/v3", "/v3/", "/v3beta/kv/range", "/version"]) {
      for (const method of ["GET", "POST", "OPTIONS"]) {
        await askBoth(withoutGateway, { path, method });
      }
    }
  },
);
