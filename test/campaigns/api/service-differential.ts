/**
 * Sends the same random requests of every service to two servers, by gRPC and as JSON, while users,
 * roles and permissions change, authentication is enabled and disabled, and a watcher receives all
 * changes. The callers have no token, a valid, revoked or outdated one, or that of root.
 *
 *     npm run campaign -- service-differential [--seed S] [--requests N] [--left SERVER]
 *         [--right SERVER] [--json SHARE]
 *
 * Each server issues its own tokens. Answers are compared as in `differential.ts`, watch responses
 * as in `watch-differential.ts`. JSON answers must have the same fields in the same order, and
 * equal values except for those that belong to one member or one moment.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { ServerBinary } from "../../support/binaries.ts";
import {
  AUTH_CALLS,
  authPath,
  CHEAP_PASSWORDS,
  describeAuthAnswer,
  type AuthCall,
} from "../../support/auth.ts";
import { METHODS, revisionOf, type Answer, type EtcdClient } from "../../support/client.ts";
import { describeRefusals, runComparison } from "../../support/comparison-command.ts";
import { methodOf } from "../../../src/base/proto/descriptors.ts";
import {
  hasUnknownEnumValue,
  isOversizedJson,
  JSON_PATHS,
  requestJson,
} from "../../support/json.ts";
import {
  decode,
  describeMessage,
  encode,
  type Message,
  type MessageName,
} from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { TestServers, type Server } from "../../support/servers.ts";
import { comparable, OF_ONE_MEMBER } from "./differential.ts";
import { key, nextRequest, rangeEnd, type StoreView } from "../../server/api/requests.ts";
import { WatchPair } from "./watch-differential.ts";

export interface ServiceComparison {
  readonly seed: number;
  readonly requests: number;
  /** The number of occurrences of each error, by its text. */
  readonly errors: ReadonlyMap<string, number>;
  /** Successful KV and lease requests while authentication was enabled. */
  readonly withAuth: number;
  /** Requests in JSON, and events that the watcher has received. */
  readonly inJson: number;
  readonly events: number;
}

const USERS = ["root", "u1", "u2", "u3", "é"];
const ROLES = ["root", "r1", "r2", "r3"];
/** Mostly the same one, so that most logins succeed. */
const PASSWORDS = ["one", "one", "one", "one", "two", ""];
/** Leases that `requests.ts` grants. */
const LEASES = [1, 2, 3, 77n];

/** Requests between two comparisons of the watch responses. */
const COMPARE_WATCHES_EVERY = 200;

/** Retries of a request that only etcd denies, and the pause before each. */
const DENIED_RETRIES_MAX = 5;
const DENIED_RETRY_PAUSE_MS = 120;

type Pair<Value> = readonly [Value, Value];

const NO_TOKEN = Symbol("no token");

const currentSecond = (): number => Math.floor(Date.now() / 1_000);

/** A call to make on both servers, and how its answers are described for comparison. */
interface Call {
  readonly text: string;
  readonly path: string;
  readonly name: MessageName;
  readonly message: Pair<Message>;
  readonly describe: (answer: Answer) => string;
  /** The form of a stream, of which the first response is compared; unary by default. */
  readonly stream?: "both" | "server";
  readonly mayBeJson?: false;
  /** For responses whose sizes and hashes differ between servers. */
  readonly ignoresBody?: true;
}

/** A run of random requests on two servers. */
class ComparisonRun {
  readonly #random: SeededRandom;
  readonly #servers: Pair<Server>;
  readonly #clients: Pair<EtcdClient>;
  readonly #jsonShare: number;
  /** Set by `begin`. */
  #watch: WatchPair | undefined;
  /**
   * The tokens of both servers by user. Those of deleted users are kept, because both servers must
   * reject them.
   */
  readonly #tokens = new Map<string, Pair<string>>();
  readonly errors = new Map<string, number>();
  #view: StoreView = { revision: 1, compacted: 0 };
  #authEnabled = false;
  #lockValues = 0;
  /** The IDs of added learners on both servers. */
  #learners: Pair<number | bigint>[] = [];
  /** The second in which both servers had answered the last successful add. */
  #addedInSecond = 0;
  withAuth = 0;
  inJson = 0;

  constructor(random: SeededRandom, servers: Pair<Server>, jsonShare: number) {
    this.#random = random;
    this.#servers = servers;
    this.#clients = [servers[0].client, servers[1].client];
    this.#jsonShare = jsonShare;
  }

  get events(): number {
    return this.#watch?.events ?? 0;
  }

  close(): void {
    this.#watch?.close();
  }

  /**
   * Creates users and roles, enables authentication, logs all users in and creates the watcher.
   * Random requests would take long for this.
   */
  async begin(): Promise<void> {
    const roles = ROLES.slice(1);
    for (const [at, name] of roles.entries()) {
      await this.#auth("RoleAdd", { name }, undefined);
      const perm = { permType: at, key: Buffer.from("k"), range_end: Buffer.from(`k${at + 1}`) };
      await this.#auth("RoleGrantPermission", { name, perm }, undefined);
    }
    for (const [at, name] of USERS.entries()) {
      await this.#auth("UserAdd", { name, password: "one" }, undefined);
      await this.#auth("UserGrantRole", { user: name, role: ROLES[at % ROLES.length]! }, undefined);
    }
    await this.#auth("AuthEnable", {}, undefined);
    this.#authEnabled = true;
    for (const name of USERS) await this.#authenticate({ name, password: "one" });
    await this.#beginWatch();
  }

  /**
   * Walnut ends a watch with its permission, so the watcher has a user and a role that no random
   * request changes.
   */
  async #beginWatch(): Promise<void> {
    const [name, root] = ["watcher", this.#tokens.get("root")];
    const perm = { permType: 0, key: Uint8Array.of(0), range_end: Uint8Array.of(0) };
    await this.#auth("RoleAdd", { name }, root);
    await this.#auth("RoleGrantPermission", { name, perm }, root);
    await this.#auth("UserAdd", { name, password: "one" }, root);
    await this.#auth("UserGrantRole", { user: name, role: name }, root);
    await this.#authenticate({ name, password: "one" });
    this.#watch = new WatchPair(...this.#clients, this.#tokens.get(name));
    await this.#watch.begin();
    await this.#watch.watchAll();
  }

  /** Makes a random request. @throws with both answers if they differ */
  async next(number: number): Promise<void> {
    const random = this.#random;
    const step = random.weighted<() => Promise<void>>([
      [56, () => this.#useStore()],
      [10, () => this.#login()],
      [22, () => this.#changeUsers()],
      [4, () => this.#useLocks()],
      [4, () => this.#useStreams()],
      [2, () => this.#useMaintenance()],
      [2, () => this.#changeMembers()],
    ]);
    await step();
    if (number % COMPARE_WATCHES_EVERY === 0) await this.#compareWatches();
  }

  async #useStore(): Promise<void> {
    const request = nextRequest(this.#random, this.#view);
    // Their answers are not comparable here.
    if (request.method === "HashKV" || request.method === "Alarm") return;
    const { path, request: name, response } = METHODS[request.method];
    const answers = await this.#call({
      text: `${request.method} ${describeMessage(request.message)}`,
      path,
      name,
      message: [request.message, request.message],
      describe: (answer) => comparable(request, answer),
    });
    const revision = revisionIn(answers[0], response);
    if (revision === undefined) return;
    if (this.#authEnabled) this.withAuth++;
    this.#view = { ...this.#view, revision: Math.max(this.#view.revision, revision) };
    if (request.method === "Compact") {
      this.#view = { ...this.#view, compacted: Number(request.message["revision"]) };
    }
  }

  async #login(): Promise<void> {
    await this.#authenticate({
      name: this.#random.pick(USERS),
      password: this.#random.pick(PASSWORDS),
    });
  }

  async #authenticate(message: {
    readonly name: string;
    readonly password: string;
  }): Promise<void> {
    const [left, right] = await this.#auth("Authenticate", message, undefined);
    const [first, second] = [tokenIn(left), tokenIn(right)];
    if (first !== undefined && second !== undefined) {
      this.#tokens.set(message.name, [first, second]);
    }
  }

  async #changeUsers(): Promise<void> {
    const random = this.#random;
    const [user, role] = [random.pick(USERS), random.pick(ROLES)];
    const password = random.pick(PASSWORDS);
    const first = key(random);
    const range = { key: first, range_end: rangeEnd(random, first) };
    const perm = { permType: random.between(0, 3), ...range };
    const [call, message] = random.weighted<[AuthCall, Message]>([
      [10, ["UserAdd", { name: user, password, options: { no_password: random.oneIn(8) } }]],
      [1, ["UserDelete", { name: user }]],
      [2, ["UserChangePassword", { name: user, password }]],
      [10, ["UserGrantRole", { user, role }]],
      [3, ["UserRevokeRole", { user, role }]],
      [3, ["UserGet", { name: user }]],
      [1, ["UserList", {}]],
      [8, ["RoleAdd", { name: role }]],
      [1, ["RoleDelete", { name: role }]],
      [20, ["RoleGrantPermission", { name: role, perm }]],
      [3, ["RoleRevokePermission", { role, ...range }]],
      [3, ["RoleGet", { name: role }]],
      [1, ["RoleList", {}]],
      [2, ["AuthStatus", {}]],
      [6, ["AuthEnable", {}]],
      [random.oneIn(10) ? 1 : 0, ["AuthDisable", {}]],
    ]);
    const [answer] = await this.#auth(
      call,
      message,
      random.oneIn(5) ? this.#caller() : this.#tokens.get("root"),
    );
    if (!isOk(answer)) return;
    if (call === "AuthEnable") this.#authEnabled = true;
    if (call === "AuthDisable") this.#authEnabled = false;
  }

  /** Locks and elections. Each lease has its own names, because a waiting call would stop the run. */
  async #useLocks(): Promise<void> {
    const random = this.#random;
    const lease = random.pick([...LEASES, 12_345]);
    const isNameless = random.oneIn(4) && lease === LEASES[0];
    const name = Buffer.from(isNameless ? "" : `k1/${lease}`);
    const held = Buffer.from(`${name.toString()}/${lease.toString(16)}`);
    const leader = { name, key: held, rev: random.between(0, this.#view.revision + 1), lease };
    // Only Walnut writes a key again for a repeated call. So each value is new, and Lock follows an
    // Unlock.
    const value = Buffer.from(`v${++this.#lockValues}`);
    const [call, request, response, message] = random.weighted<
      [string, MessageName, MessageName, Message]
    >([
      [5, ["v3lockpb.Lock/Lock", "LockRequest", "LockResponse", { name, lease }]],
      [
        3,
        [
          "v3lockpb.Lock/Unlock",
          "UnlockRequest",
          "UnlockResponse",
          { key: random.oneIn(4) ? key(random) : held },
        ],
      ],
      [
        5,
        [
          "v3electionpb.Election/Campaign",
          "CampaignRequest",
          "CampaignResponse",
          { name, lease, value },
        ],
      ],
      [
        3,
        [
          "v3electionpb.Election/Proclaim",
          "ProclaimRequest",
          "ProclaimResponse",
          { leader, value },
        ],
      ],
      [3, ["v3electionpb.Election/Leader", "LeaderRequest", "LeaderResponse", { name }]],
      [2, ["v3electionpb.Election/Resign", "ResignRequest", "ResignResponse", { leader }]],
    ]);
    const caller = this.#caller() ?? NO_TOKEN;
    const send = (
      call: string,
      name: MessageName,
      response: MessageName,
      message: Message,
    ): Promise<Pair<AnyAnswer>> => {
      const text = `${call} ${describeMessage(message)}`;
      return this.#call(
        {
          text,
          path: `/${call}`,
          name,
          message: [message, message],
          describe: describeAnswer(response),
        },
        caller,
      );
    };
    if (request === "LockRequest") {
      await send("v3lockpb.Lock/Unlock", "UnlockRequest", "UnlockResponse", { key: held });
    }
    const answers = await send(call, request, response, message);
    const revision = revisionIn(answers[0], response);
    if (revision !== undefined) {
      this.#view = { ...this.#view, revision: Math.max(this.#view.revision, revision) };
    }
  }

  /** Streams, of which the first response is compared. */
  async #useStreams(): Promise<void> {
    const random = this.#random;
    const first = key(random);
    // Not for a range without an end, for which etcd 3.5.30 checks only the permission for the
    // first key (docs/operate/tls.md#add-users).
    const end = rangeEnd(random, first);
    const creation = {
      key: first,
      range_end: end.length === 1 && end[0] === 0 ? new Uint8Array() : end,
      prev_kv: random.oneIn(2),
    };
    const [path, request, response, message, stream] = random.pick<
      [string, MessageName, MessageName, Message, "both" | "server"]
    >([
      [
        "/etcdserverpb.Watch/Watch",
        "WatchRequest",
        "WatchResponse",
        { create_request: creation },
        "both",
      ],
      [
        "/etcdserverpb.Lease/LeaseKeepAlive",
        "LeaseKeepAliveRequest",
        "LeaseKeepAliveResponse",
        { ID: random.pick(LEASES) },
        "both",
      ],
      ["/etcdserverpb.Maintenance/Snapshot", "StatusRequest", "MoveLeaderResponse", {}, "server"],
    ]);
    await this.#call({
      text: `${path} ${describeMessage(message)}`,
      path,
      name: request,
      message: [message, message],
      describe: describeAnswer(response),
      stream,
    });
  }

  async #useMaintenance(): Promise<void> {
    const random = this.#random;
    const action = random.between(0, 4);
    // Without 3.4: etcd would take some time for this downgrade.
    const version = random.pick([
      "",
      "3.5.0",
      "3.6",
      "x",
      ...(action === 1 ? [] : ["3.4", "3.4.0"]),
    ]);
    const [call, request, message] = random.pick<[string, MessageName, Message]>([
      ["Status", "StatusRequest", {}],
      ["Defragment", "DefragmentRequest", {}],
      ["Hash", "StatusRequest", {}],
      ["MoveLeader", "MoveLeaderRequest", { targetID: random.pick([0, 1, 12_345]) }],
      ["Downgrade", "DowngradeRequest", { action, version }],
      ["Alarm", "AlarmRequest", { action: 0 }],
    ]);
    await this.#call({
      text: `${call} ${describeMessage(message)}`,
      path: `/etcdserverpb.Maintenance/${call}`,
      name: request,
      message: [message, message],
      ignoresBody: true,
      describe: (answer) => (answer.kind === "error" ? `${answer.code} ${answer.text}` : "ok"),
    });
  }

  /**
   * Adds, changes and removes learners. A voter that does not run would end the run, because the
   * cluster would have no quorum.
   */
  async #changeMembers(): Promise<void> {
    const random = this.#random;
    const unknown: Pair<number> = [12_345, 12_345];
    const ids =
      this.#learners.length > 0 && !random.oneIn(5) ? random.pick(this.#learners) : unknown;
    const withIds = (make: (ID: number | bigint) => Message): Pair<Message> => [
      make(ids[0]),
      make(ids[1]),
    ];
    const peerURLs = [random.pick(["http://127.0.0.1:1", "http://127.0.0.1:2"])];
    // Only for adds: an update with such a URL terminates etcd.
    const added = random.oneIn(5)
      ? [random.pick(["nonsense", "http://127.0.0.1:1/path"])]
      : peerURLs;
    const [call, request, message] = random.weighted<[string, MessageName, Pair<Message>]>([
      [
        2,
        [
          "MemberAdd",
          "MemberAddRequest",
          [
            { peerURLs: added, isLearner: true },
            { peerURLs: added, isLearner: true },
          ],
        ],
      ],
      [2, ["MemberRemove", "MemberRemoveRequest", withIds((ID) => ({ ID }))]],
      [1, ["MemberUpdate", "MemberUpdateRequest", withIds((ID) => ({ ID, peerURLs }))]],
      [1, ["MemberPromote", "MemberPromoteRequest", withIds((ID) => ({ ID }))]],
      [2, ["MemberList", "MemberListRequest", [{ linearizable: true }, { linearizable: true }]]],
    ]);
    // A member's ID is computed from its URLs and the current second, and the two servers read the
    // clock at different moments. So one could repeat the last ID while the other does not.
    // `maintenance.compat.test.ts` checks the answer to a repeated ID.
    if (call === "MemberAdd") while (currentSecond() === this.#addedInSecond) await pause(20);
    const answers = await this.#call({
      text: `${call} ${describeMessage(message[0])}`,
      path: `/etcdserverpb.Cluster/${call}`,
      name: request,
      message,
      mayBeJson: false,
      describe: (answer) =>
        answer.kind === "error"
          ? `${answer.code} ${answer.text.replaceAll(/[0-9a-f]{10,}/g, "<id>")}`
          : "ok",
    });
    if (answers[0].kind === "error") return;
    if (call === "MemberRemove") this.#learners = this.#learners.filter((pair) => pair !== ids);
    if (call === "MemberAdd") {
      const idOf = (answer: AnyAnswer): number | bigint =>
        answer.kind === "response"
          ? ((decode("MemberAddResponse", answer.bytes)["member"] as Message)["ID"] as
              | number
              | bigint)
          : 0;
      this.#learners.push([idOf(answers[0]), idOf(answers[1])]);
      this.#addedInSecond = currentSecond();
    }
  }

  async #compareWatches(): Promise<void> {
    const found = await this.#watch!.agree(this.#view.revision);
    if (found !== undefined) {
      throw new Error(`${found.what}\nreference:  ${found.left}\nunder test: ${found.right}`);
    }
  }

  #caller(): Pair<string> | undefined {
    if (this.#random.oneIn(30)) return ["nonsense", "nonsense"];
    if (this.#random.oneIn(15)) return undefined;
    return this.#tokens.get(this.#random.pick(USERS));
  }

  async #auth(
    call: AuthCall,
    message: Message,
    token: Pair<string> | undefined,
  ): Promise<Pair<AnyAnswer>> {
    return this.#call(
      {
        text: `${call} ${describeMessage(message)}`,
        path: authPath(call),
        name: AUTH_CALLS[call][0],
        message: [message, message],
        describe: (answer) => describeAuthAnswer(call, answer),
      },
      token ?? NO_TOKEN,
    );
  }

  /** @param caller by default a random one */
  async #call(
    call: Call,
    caller: Pair<string> | typeof NO_TOKEN = this.#caller() ?? NO_TOKEN,
  ): Promise<Pair<AnyAnswer>> {
    const token = caller === NO_TOKEN ? undefined : caller;
    const jsonPath = call.stream === undefined ? JSON_PATHS[call.path] : undefined;
    const mayBeJson =
      jsonPath !== undefined &&
      call.mayBeJson !== false &&
      !hasUnknownEnumValue(methodOf(call.path)!.request, call.message[0]);
    if (mayBeJson && this.#random.oneIn(this.#jsonShare)) {
      return this.#callInJson(call, jsonPath, token);
    }
    const send = (side: 0 | 1): Promise<Answer> => {
      const bytes = encode(call.name, call.message[side]);
      const client = this.#clients[side];
      if (call.stream !== undefined) {
        return client.first(call.stream, call.path, bytes, token?.[side]);
      }
      return client.send(call.path, bytes, undefined, token?.[side]);
    };
    return this.#compare(call.text, send, call.describe);
  }

  async #callInJson(
    call: Call,
    path: string,
    token: Pair<string> | undefined,
  ): Promise<Pair<AnyAnswer>> {
    this.inJson++;
    const send = (side: 0 | 1): Promise<JsonAnswer> =>
      callInJson(
        this.#servers[side].address,
        path,
        requestJson(call.path, call.name, call.message[side]),
        token?.[side],
      );
    const describe = ({ status, body }: JsonAnswer): string =>
      `${status} ${maskedJson(body, call.ignoresBody === true)}`;
    return this.#compare(`${call.text} as JSON`, send, describe);
  }

  async #compare<Answered extends AnyAnswer>(
    request: string,
    send: (side: 0 | 1) => Promise<Answered>,
    describe: (answer: Answered) => string,
  ): Promise<Pair<Answered>> {
    const answers: [Answered, Answered] = await Promise.all([send(0), send(1)]);
    // Sometimes etcd denies a request of a user with the role root and permits it a tenth of a
    // second later. Two etcd servers differ in it as well. A denied request has no effect, so it is
    // repeated, but no request with another error.
    for (
      let retry = 0;
      retry < DENIED_RETRIES_MAX && describe(answers[0]) !== describe(answers[1]);
      retry++
    ) {
      const denied = ([0, 1] as const).filter(
        (side) =>
          this.#servers[side].binary.family === "etcd" &&
          describe(answers[side]).includes("permission denied"),
      );
      if (denied.length === 0) break;
      await pause(DENIED_RETRY_PAUSE_MS);
      for (const side of denied) answers[side] = await send(side);
    }
    const [expected, found] = [describe(answers[0]), describe(answers[1])];
    if (expected !== found && !isOversizedJson(expected, found)) {
      throw new Error(`${request}\nreference:  ${expected}\nunder test: ${found}`);
    }
    if (!isOk(answers[0])) this.errors.set(expected, (this.errors.get(expected) ?? 0) + 1);
    return answers;
  }
}

interface JsonAnswer {
  readonly kind: "json";
  readonly status: number;
  readonly body: unknown;
}

type AnyAnswer = Answer | JsonAnswer;

async function callInJson(
  address: string,
  path: string,
  body: string,
  token: string | undefined,
): Promise<JsonAnswer> {
  const headers = {
    "content-type": "application/json",
    ...(token === undefined ? {} : { authorization: token }),
  };
  const answer = await fetch(`http://${address}${path}`, { method: "POST", body, headers });
  const text = await answer.text();
  try {
    return { kind: "json", status: answer.status, body: JSON.parse(text) };
  } catch {
    return { kind: "json", status: answer.status, body: text };
  }
}

/** Whether the value of a field belongs to one member or one moment. Its presence is still compared. */
const isOfOneMoment = (name: string): boolean =>
  (OF_ONE_MEMBER.has(name) && name !== "ID") || name === "token";

/** Fields of Status that etcd 3.6 added. Walnut returns them; the reference is etcd 3.5. */
const ADDED = new Set(["storageVersion", "dbSizeQuota", "downgradeInfo"]);

/** Lists without a fixed order. */
const UNORDERED = new Set(["leases", "keys", "members"]);

function maskedJson(body: unknown, ignoresBody: boolean): string {
  if (typeof body === "object" && body !== null && "code" in body) {
    // Debian's gateway omits `error`, which that of etcd's releases has (docs/develop/gateway.md).
    const { error: _error, ...rest } = body as Record<string, unknown>;
    return JSON.stringify(rest);
  }
  if (ignoresBody) return "ok";
  return JSON.stringify(body, (name, value: unknown) => {
    if (ADDED.has(name)) return undefined;
    if (isOfOneMoment(name)) return "masked";
    if (UNORDERED.has(name) && Array.isArray(value)) {
      return value.map((item) => JSON.stringify(item)).sort();
    }
    if (isRemainingTtl(name, value)) return "some";
    return value;
  });
}

const isRemainingTtl = (name: string, value: unknown): boolean =>
  name === "TTL" && Number(value) > 0 && Number(value) < 9e9;

function isOk(answer: AnyAnswer): boolean {
  return answer.kind === "response" || (answer.kind === "json" && answer.status === 200);
}

/** The revision in the header of a successful answer. */
function revisionIn(answer: AnyAnswer, response: MessageName): number | undefined {
  if (!isOk(answer)) return undefined;
  if (answer.kind === "response") return revisionOf(decode(response, answer.bytes));
  const header = ((answer as JsonAnswer).body as { header?: { revision?: string } }).header;
  return Number(header?.revision ?? 0);
}

function tokenIn(answer: AnyAnswer): string | undefined {
  if (!isOk(answer)) return undefined;
  if (answer.kind === "response") {
    return decode("AuthenticateResponse", answer.bytes)["token"] as string;
  }
  return ((answer as JsonAnswer).body as { token?: string }).token;
}

/** Describes an answer without what belongs to one member. */
const describeAnswer =
  (response: MessageName) =>
  (answer: Answer): string => {
    if (answer.kind === "error") return `${answer.code} ${answer.text}`;
    const { header, ...rest } = decode(response, answer.bytes);
    return describeMessage({ revision: (header as Message | undefined)?.["revision"], ...rest });
  };

/**
 * Sends random requests to new servers. @throws at the first difference, with the command that
 * repeats it
 */
export async function compareServices(
  options: { readonly seed: number; readonly requests: number; readonly jsonShare?: number },
  left: ServerBinary,
  right: ServerBinary,
): Promise<ServiceComparison> {
  const { seed, requests, jsonShare = 4 } = options;
  return TestServers.with(async (testServers) => {
    // The cheapest hashes, because the run sets and checks many passwords.
    const flags = [...CHEAP_PASSWORDS, "--strict-reconfig-check=false"];
    const servers = await testServers.startPair(left, right, { flags });
    const run = new ComparisonRun(new SeededRandom(seed), servers, jsonShare);
    try {
      await run.begin();
      for (let number = 1; number <= requests; number++) {
        await run.next(number).catch((cause: unknown) => {
          const repeat = `npm run campaign -- service-differential --seed ${seed} --requests ${number} --json ${jsonShare}`;
          const logs = servers
            .filter(({ running }) => !running)
            .map(({ log }) => log.slice(-30).join("\n"));
          throw new Error(
            [`request ${number}: ${String(cause)}`, `repeat: ${repeat}`, ...logs].join("\n"),
            { cause },
          );
        });
      }
    } finally {
      run.close();
    }
    const { errors, withAuth, inJson, events } = run;
    return { seed, requests, errors, withAuth, inJson, events };
  });
}

if (process.argv[1] === import.meta.filename) {
  await runComparison(
    { requests: 5_000, own: { json: "4" } },
    async ({ left, right, own, ...options }) => {
      const result = await compareServices(
        { ...options, jsonShare: Number(own("json")) },
        left,
        right,
      );
      return [
        ...describeRefusals(result.errors),
        `equal: ${result.requests} requests, ${result.inJson} in JSON, ${result.withAuth} succeeded while authentication was enabled, ` +
          `${result.events} equal events`,
      ];
    },
  );
}
