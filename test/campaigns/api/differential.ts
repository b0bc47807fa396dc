/**
 * Sends the same random requests to two servers and compares their answers byte for byte.
 *
 *     npm run campaign -- differential [--seed S] [--requests N] [--left SERVER] [--right SERVER]
 *
 * Only what belongs to one member may differ: cluster ID, member ID and raft term in the header; in
 * the answers of Status, MemberList, HashKV and Alarm also sizes, raft indexes, addresses and IDs.
 * Errors must have the same code and text. The run ends at the first difference; its seed and the
 * number of the request repeat it.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { ServerBinary } from "../../support/binaries.ts";
import { METHODS, revisionOf, type Answer, type EtcdClient } from "../../support/client.ts";
import {
  describeRefusals,
  DifferenceError,
  runComparison,
} from "../../support/comparison-command.ts";
import {
  decode,
  describeMessage,
  encode,
  wireFields,
  type Message,
} from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { TestServers } from "../../support/servers.ts";
import { nextRequest, type Request } from "../../server/api/requests.ts";

/** The result of a comparison without differences. */
export interface Comparison {
  readonly seed: number;
  readonly requests: number;
  /** Requests that both servers rejected. */
  readonly rejected: number;
  /** The number of occurrences of each error, by its text. */
  readonly errors: ReadonlyMap<string, number>;
  readonly revision: number;
}

/** gRPC's code for "the server cannot be reached". */
const UNAVAILABLE = 14;

/** A server exited during the run: the previous request has terminated it. */
class ServerExited extends Error {
  constructor(seed: number, number: number, request: Request | undefined, text: string) {
    const previous =
      request === undefined ? "none" : `${request.method} ${describeMessage(request.message)}`;
    super(
      `a server has exited after request ${number} of seed ${seed}: ${text}\nthe previous request: ${previous}`,
    );
  }
}

const HASH_ATTEMPTS = 1_200; // a minute: on a busy disk a compaction takes seconds
const HASH_PAUSE_MS = 50;

/** Sends `requests` random requests to both servers. @throws DifferenceError at the first difference */
async function compareServers(
  options: { readonly seed: number; readonly requests: number },
  left: EtcdClient,
  right: EtcdClient,
): Promise<Comparison> {
  const random = new SeededRandom(options.seed);
  const errors = new Map<string, number>();
  let view = { revision: 1, compacted: 0 };
  let rejected = 0;
  let hasCompactedAtZero = false;
  let previous: Request | undefined;
  for (let number = 1; number <= options.requests; number++) {
    let request = nextRequest(random, view);
    // etcd then returns the hash of that compaction in place of the current one
    // (docs/reference/differences.md).
    if (hasCompactedAtZero && request.method === "HashKV" && request.message["revision"] === 0) {
      request = { ...request, message: { revision: view.revision } };
    }
    const { path, request: name, response } = METHODS[request.method];
    const bytes = encode(name, request.message);
    // A compaction keeps the hash of what it scanned only if the one before it had finished.
    if (request.method === "Compact") {
      await Promise.all([left, right].map(async (each) => compacted(each, view)));
    }
    const sendBoth = async (): Promise<[Answer, Answer]> =>
      Promise.all([left.send(path, bytes), right.send(path, bytes)]);
    let [first, second] = await sendBoth();
    // etcd stores the hash that a compaction computes in the background, and then returns it for
    // HashKV of that revision. Until the compaction has ended on both servers the answers may
    // differ, so the request is repeated.
    for (let again = 0; again < HASH_ATTEMPTS; again++) {
      if (
        request.method !== "HashKV" ||
        comparable(request, first) === comparable(request, second)
      ) {
        break;
      }
      await pause(HASH_PAUSE_MS);
      [first, second] = await sendBoth();
    }
    for (const answer of [first, second]) {
      if (
        answer.kind === "error" &&
        answer.code === UNAVAILABLE &&
        answer.text.startsWith("No connection")
      ) {
        throw new ServerExited(options.seed, number - 1, previous, answer.text);
      }
    }
    if (comparable(request, first) !== comparable(request, second)) {
      throw new DifferenceError(
        { program: "differential", ...options, requests: number },
        `${request.method} ${describeMessage(request.message)}`,
        describeAnswer(request, first),
        describeAnswer(request, second),
      );
    }
    previous = request;
    if (first.kind === "error") {
      rejected++;
      const text = `${request.method}: code ${first.code}: ${first.text}`;
      errors.set(text, (errors.get(text) ?? 0) + 1);
    } else {
      const answer = decode(response, first.bytes);
      view = { ...view, revision: Math.max(view.revision, revisionOf(answer)) };
      if (request.method === "Compact") {
        view = { ...view, compacted: Number(request.message["revision"]) };
      }
      hasCompactedAtZero ||= request.method === "Compact" && view.compacted === 0;
    }
  }
  return {
    seed: options.seed,
    requests: options.requests,
    rejected,
    errors,
    revision: view.revision,
  };
}

/**
 * Waits until the member has finished its last compaction: then HashKV returns the hash that the
 * compaction has kept.
 */
async function compacted(client: EtcdClient, view: { readonly compacted: number }): Promise<void> {
  if (view.compacted === 0) return;
  for (let attempt = 0; attempt < HASH_ATTEMPTS; attempt++) {
    if ((await client.hashKV(view.compacted)).compactRevision !== view.compacted) return;
    await pause(HASH_PAUSE_MS);
  }
  throw new Error(
    `the compaction at revision ${view.compacted} has not finished after ${HASH_ATTEMPTS} requests`,
  );
}

/** The parts of an answer that must be equal, as text. */
export function comparable(request: Request, answer: Answer): string {
  if (answer.kind === "error") return `${answer.code} ${answer.text}`;
  switch (request.method) {
    case "Range":
    case "Put":
    case "DeleteRange":
    case "Txn":
    case "Compact":
    case "Defragment":
    case "Downgrade":
    case "MoveLeader":
      return withoutMember(answer.bytes);
    case "HashKV":
      return withoutMember(answer.bytes, HASH_REVISION);
    case "LeaseGrant":
    case "LeaseRevoke":
      return withoutMember(answer.bytes);
    case "LeaseTimeToLive":
    case "LeaseLeases":
      return describeMessage(withoutTime(decode(METHODS[request.method].response, answer.bytes)));
    case "Status":
    case "Alarm":
    case "MemberList":
    case "MemberAdd":
    case "MemberRemove":
    case "MemberUpdate":
    case "MemberPromote":
      return describeMessage(maskMember(decode(METHODS[request.method].response, answer.bytes)));
  }
}

/** Field of a HashKV response that etcd 3.6 added. Walnut returns it; the reference is etcd 3.5. */
const HASH_REVISION = 4;

/**
 * The bytes of a response in hex, without the header's cluster ID, member ID and raft term, and
 * without one `added` field.
 */
function withoutMember(bytes: Uint8Array, added?: number): string {
  const hex: string[] = [];
  for (const field of wireFields(bytes)) {
    if (field.number === added) continue;
    if (field.number === 1 && field.wireType === 2) {
      const kept = [...wireFields(field.bytes)].filter(
        ({ number }) => number !== 1 && number !== 2 && number !== 4,
      );
      hex.push(`header(${kept.map(({ number, value }) => `${number}=${value}`).join(" ")})`);
    } else {
      hex.push(
        `${field.number}:${field.wireType}=${field.value}${Buffer.from(field.bytes).toString("hex")}`,
      );
    }
  }
  return hex.join(" ");
}

/** Fields whose values belong to one member or one moment; their presence is still compared. */
export const OF_ONE_MEMBER: ReadonlySet<string> = new Set(
  "cluster_id member_id raft_term ID memberID leader raftIndex raftTerm raftAppliedIndex dbSize dbSizeInUse version peerURLs clientURLs".split(
    " ",
  ),
);

function maskMember(message: Message): Message {
  const masked: Record<string, Message[string]> = {};
  for (const [field, value] of Object.entries(message)) {
    if (OF_ONE_MEMBER.has(field)) masked[field] = "masked";
    else if (Array.isArray(value)) masked[field] = maskAll(value);
    else masked[field] = isMessage(value) ? maskMember(value) : value;
  }
  return masked;
}

/** Sorted, because members are listed in the order of their IDs, which differ. */
function maskAll(list: readonly Message[string][]): Message[] {
  const masked = list.map((item) => (isMessage(item) ? maskMember(item) : item)) as Message[];
  return masked.sort((a, b) => (describeMessage(a) < describeMessage(b) ? -1 : 1));
}

/** Masks the remaining TTL and sorts keys and leases, which etcd returns in no fixed order. */
function withoutTime(message: Message): Message {
  const { header, TTL, keys, leases, ...rest } = message;
  const sorted = (list: Message[string]): string[] => {
    const items = Array.isArray(list) ? (list as readonly (Uint8Array | Message)[]) : [];
    return items
      .map((item) => (item instanceof Uint8Array ? hexOf(item) : describeMessage(item)))
      .sort();
  };
  return {
    ...rest,
    revision: (header as Message)["revision"],
    remaining: Number(TTL ?? 0) > 0 ? "some" : TTL,
    keys: sorted(keys),
    leases: sorted(leases),
  };
}

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

const isMessage = (value: unknown): value is Message =>
  typeof value === "object" &&
  value !== null &&
  !(value instanceof Uint8Array) &&
  !Array.isArray(value);

function describeAnswer(request: Request, answer: Answer): string {
  if (answer.kind === "error") return `error, code ${answer.code}: ${answer.text}`;
  const hex = Buffer.from(answer.bytes.subarray(0, 256)).toString("hex");
  return `${describeMessage(decode(METHODS[request.method].response, answer.bytes))}\n            bytes ${hex}`;
}

/** Starts both servers on empty folders and compares them. */
export async function compareFresh(
  options: { readonly seed: number; readonly requests: number },
  left: ServerBinary,
  right: ServerBinary,
): Promise<Comparison> {
  return TestServers.with(async (testServers) => {
    const [first, second] = await testServers.startPair(left, right);
    return compareServers(options, first.client, second.client);
  });
}

if (process.argv[1] === import.meta.filename) {
  await runComparison({ requests: 2_000 }, async ({ left, right, ...options }) => {
    const { requests, rejected, errors, revision } = await compareFresh(options, left, right);
    return [
      ...describeRefusals(errors),
      `equal: ${requests} requests, ${rejected} of them with the same error, revision ${revision}`,
    ];
  });
}
