/**
 * A data directory with users, roles, leases with keys and an alarm is served by etcd and Walnut in
 * turn, each time with the same contents.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { AuthAdmin } from "../support/auth.ts";
import { asReference, etcd, reference, skipReason, underTest } from "../support/binaries.ts";
import { METHODS, type EtcdClient, type Method } from "../support/client.ts";
import { decode, describeMessage, encode, type Message } from "../support/messages.ts";
import { TestServers, type Server } from "../support/servers.ts";

const PASSWORD = "secret";
const ACTIVATE = 1;
const NOSPACE = 1;
/** In seconds. No lease expires during the test. */
const TTL = 5_000;
const LEASES = [7, 8, 2 ** 40];
const USERS = ["root", "alice", "bob", "carol"];

/** Reads and changes the contents of a data directory through the server that currently runs on it. */
class Inspection {
  readonly #client: EtcdClient;
  readonly #admin: AuthAdmin;

  constructor({ client }: Server) {
    this.#client = client;
    this.#admin = new AuthAdmin(client);
  }

  get admin(): AuthAdmin {
    return this.#admin;
  }

  /** @param token by default the token of root */
  async call(
    method: Method,
    message: Message,
    token = this.#admin.token,
  ): Promise<Message | string> {
    const { path, request, response } = METHODS[method];
    const answer = await this.#client.send(path, encode(request, message), undefined, token);
    return answer.kind === "error"
      ? `${answer.code} ${answer.text}`
      : decode(response, answer.bytes);
  }

  async must(method: Method, message: Message): Promise<void> {
    const answer = await this.call(method, message);
    if (typeof answer === "string") throw new Error(`${method}: ${answer}`);
  }

  /** All contents of the directory, without remaining TTLs. */
  async contents(): Promise<string[]> {
    const lines: string[] = [];
    const add = (what: string, answer: Message | string): void => {
      if (typeof answer === "string") lines.push(`${what}: ${answer}`);
      else {
        const { header, TTL: _remaining, ...rest } = answer;
        lines.push(
          `${what}@${describeMessage((header as Message | undefined)?.["revision"])}: ${describeMessage(rest)}`,
        );
      }
    };
    for (const [call, message] of [
      ["AuthStatus", {}],
      ["UserList", {}],
      ["RoleList", {}],
      ...USERS.map((name) => ["UserGet", { name }] as const),
      ...["root", "readers", "writers", "late"].map((name) => ["RoleGet", { name }] as const),
    ] as const) {
      lines.push(`${call} ${describeMessage(message)}: ${await this.#admin.ask(call, message)}`);
    }
    const { leases = [] } = (await this.call("LeaseLeases", {})) as { leases?: readonly Message[] };
    lines.push(
      `leases: ${leases
        .map(({ ID }) => describeMessage(ID))
        .sort()
        .join(" ")}`,
    );
    for (const ID of LEASES) {
      const answer = (await this.call("LeaseTimeToLive", { ID, keys: true })) as {
        keys?: readonly Uint8Array[];
        TTL?: number;
      };
      assert.ok(
        answer.TTL === -1 || (answer.TTL! > TTL - 600 && answer.TTL! <= TTL),
        `lease ${ID} has ${answer.TTL} s left`,
      );
      const keys = (answer.keys ?? []).map((key) => Buffer.from(key).toString()).sort();
      lines.push(`lease ${ID}: ${answer.TTL === -1 ? "none" : keys.join(" ")}`);
    }
    const { alarms = [] } = (await this.call("Alarm", {})) as { alarms?: readonly Message[] };
    lines.push(`alarms: ${alarms.map(({ alarm }) => describeMessage(alarm)).join(" ")}`);
    add("keys", await this.call("Range", { key: Uint8Array.of(0), range_end: Uint8Array.of(0) }));
    add(
      "a put under the alarm",
      await this.call("Put", { key: Buffer.from("r/1"), value: Buffer.from("x") }),
    );
    for (const user of USERS) {
      const token = await this.#admin.login(user, PASSWORD).catch(String);
      const mayRead = await this.call("Range", { key: Buffer.from("r/1") }, token);
      const mayReadOther = await this.call("Range", { key: Buffer.from("w/1") }, token);
      const mayRevoke = await this.call("LeaseRevoke", { ID: 999 }, token);
      add(`${user} reads r/1`, mayRead);
      add(`${user} reads w/1`, mayReadOther);
      add(`${user} revokes an unknown lease`, mayRevoke);
    }
    return lines;
  }
}

/** Adds a user, permissions and a lease. */
async function addTo(inspection: Inspection, turn: number): Promise<void> {
  await inspection.admin.addUser(`user-${turn}`, PASSWORD, ["readers"]);
  await inspection.admin.grant("readers", "read", `g${turn}/`, `g${turn}0`);
  await inspection.admin
    .call("UserRevokeRole", { user: "bob", role: "writers" })
    .catch(() => undefined);
  // Rejected while the alarm is active.
  await inspection.must("LeaseGrant", { ID: 100 + turn, TTL });
}

test(
  "users, roles, leases and an alarm are kept when a data directory moves between etcd and Walnut",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    let server = await testServers.start(etcd("3.5.16"), memberConfig);
    let inspection = new Inspection(server);
    const { admin } = inspection;
    for (const role of ["readers", "writers", "late"]) await admin.call("RoleAdd", { name: role });
    await admin.grant("readers", "read", "r/", "r0");
    await admin.grant("writers", "readwrite", "w/", "w0");
    await admin.grant("late", "write", "z", "\0");
    await admin.addUser("alice", PASSWORD, ["readers"]);
    await admin.addUser("bob", PASSWORD, ["readers", "writers"]);
    await admin.call("UserAdd", { name: "carol", options: { no_password: true } });
    for (const ID of LEASES) await inspection.must("LeaseGrant", { ID, TTL });
    for (const [key, lease] of [
      ["r/1", 7],
      ["r/2", 7],
      ["w/1", 2 ** 40],
      ["w/2", 0],
    ] as const) {
      await inspection.must("Put", {
        key: Buffer.from(key),
        value: Buffer.from(`of ${key}`),
        lease,
      });
    }
    await inspection.must("LeaseRevoke", { ID: 8 });
    await inspection.must("Alarm", { action: ACTIVATE, memberID: 0, alarm: NOSPACE });
    await admin.enable(PASSWORD);
    let expected = await inspection.contents();
    assert.ok(
      expected.some((line) => /database space exceeded/.test(line)),
      expected.join("\n"),
    );
    assert.ok(
      expected.some((line) => line.startsWith("lease 7: r/1 r/2")),
      expected.join("\n"),
    );
    let turn = 0;
    for (const binary of [asReference(underTest()), reference(), underTest(), etcd("3.5.16")]) {
      await server.stop();
      server = await testServers.start(binary, memberConfig);
      inspection = new Inspection(server);
      await inspection.admin.loginAsRoot(PASSWORD);
      assert.deepEqual(
        await inspection.contents(),
        expected,
        `${binary.name} serves the same contents as the previous server`,
      );
      await addTo(inspection, ++turn).catch((error: unknown) =>
        assert.match(String(error), /LeaseGrant: .*space exceeded/),
      );
      expected = await inspection.contents();
      assert.ok(expected.some((line) => line.includes(`user-${turn}`)));
    }
  },
);
