/**
 * A load of all kinds of requests on a server, during which its HashKV is noted at certain
 * revisions: what a replay of its log must give.
 */
import { nextRequest } from "../server/api/requests.ts";
import { AuthAdmin } from "./auth.ts";
import { asBytes, CallError, METHODS, revisionOf, type EtcdClient, type Method } from "./client.ts";
import { decode, encode, type Message } from "./messages.ts";
import type { SeededRandom } from "../../src/base/test-support/seeded-random.ts";

/** HashKV's answer right after the put that made `revision`. */
export interface NotedHash {
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
}

/** Requests that are sent together between two notes. */
const REQUESTS_AT_ONCE = 24;
const PASSWORD = "nuts";

/** The hash at a revision. Authentication may be enabled or not. */
export async function hashAt(client: EtcdClient, revision: number): Promise<NotedHash> {
  const admin = new AuthAdmin(client);
  await admin.loginAsRoot(PASSWORD).catch((error: unknown) => {
    if (!String(error).includes("authentication is not enabled")) throw error;
  });
  return hashWith(client, revision, admin.token);
}

async function hashWith(
  client: EtcdClient,
  revision: number,
  token: string | undefined,
): Promise<NotedHash> {
  const hashed = await callAs(client, token, "HashKV", { revision });
  return {
    revision,
    hash: Number(hashed["hash"]),
    compactRevision: Number(hashed["compact_revision"] ?? 0),
  };
}

async function callAs(
  client: EtcdClient,
  token: string | undefined,
  method: Method,
  message: Message,
): Promise<Message> {
  const { path, request, response } = METHODS[method];
  const answer = await client.send(path, encode(request, message), undefined, token);
  if (answer.kind === "error") throw new CallError(method, answer.code, answer.text);
  return decode(response, answer.bytes);
}

/**
 * Sends random requests, first by anybody, then by users with few permissions, whose rights change
 * meanwhile.
 */
export async function noteHashes(
  client: EtcdClient,
  random: SeededRandom,
  count: number,
): Promise<NotedHash[]> {
  const admin = new AuthAdmin(client);
  const users = new ChangingUsers(admin, random);
  const notes: NotedHash[] = [];
  let revision = 1;
  let compacted = 0;
  const asRoot = async (method: Method, message: Message): Promise<Message> =>
    callAs(client, admin.token, method, message);
  while (notes.length < count) {
    const requests = Array.from({ length: REQUESTS_AT_ONCE }, () =>
      nextRequest(random, { revision, compacted }),
    );
    await Promise.all(
      requests.map(async ({ method, message }) => {
        const { path, request } = METHODS[method];
        await client.send(path, encode(request, message), undefined, users.anyToken());
      }),
    );
    if (random.oneIn(6)) await users.change();
    // A lease that expires is revoked by the server, at a time of its own.
    const lease = await asRoot("LeaseGrant", { ID: 0, TTL: 1 });
    await asRoot("Put", {
      key: asBytes(`short/${notes.length}`),
      value: asBytes("v"),
      lease: lease["ID"],
    });
    revision = revisionOf(
      await asRoot("Put", { key: asBytes("note"), value: asBytes(String(notes.length)) }),
    );
    const note = await hashWith(client, revision, admin.token);
    compacted = note.compactRevision;
    notes.push(note);
  }
  return notes;
}

/** Users whose permissions change. */
class ChangingUsers {
  readonly #admin: AuthAdmin;
  readonly #random: SeededRandom;
  readonly #tokens: (string | undefined)[] = [undefined];
  #changes = 0;

  constructor(admin: AuthAdmin, random: SeededRandom) {
    this.#admin = admin;
    this.#random = random;
  }

  /** The token of a random user, which may be invalid or missing. */
  anyToken(): string | undefined {
    return this.#random.pick(this.#tokens);
  }

  async change(): Promise<void> {
    const admin = this.#admin;
    const name = `user${++this.#changes}`;
    if (this.#changes === 1) {
      await admin.enable(PASSWORD);
      this.#tokens.push(admin.token);
    }
    await admin.addRole(name, this.#random.pick(["read", "write", "readwrite"]), "k", "l");
    await admin.addUser(name, PASSWORD, [name]);
    this.#tokens.push(await admin.login(name, PASSWORD));
    if (this.#changes > 1 && this.#random.oneIn(2)) {
      await admin.call("UserDelete", { name: `user${this.#changes - 1}` });
    }
  }
}
