/**
 * Authentication: permissions and tokens as in etcd, and data directories with users that both
 * servers open in turn.
 */
import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import {
  asReference,
  etcd,
  reference,
  skipReason,
  underTest,
  type ServerBinary,
} from "../../support/binaries.ts";
import {
  AuthAdmin,
  authPath,
  authRequest,
  CHEAP_PASSWORDS,
  describeAuthAnswer,
} from "../../support/auth.ts";
import { runToEnd, TestServers, type Server } from "../../support/servers.ts";
import { describeMessage, encode } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { compareServices } from "../../campaigns/api/service-differential.ts";
import { CALLERS, cellName, missingAuthCalls, answerTable, ROWS } from "./auth-table.ts";

test(
  "every call by every kind of caller gets the same answer as from etcd",
  { skip: skipReason() },
  async (t) => {
    assert.deepEqual(missingAuthCalls(), []);
    const testServers = TestServers.for(t);
    const [expectedTable, foundTable] = await Promise.all([
      tableOf(testServers, reference()),
      tableOf(testServers, asReference(underTest())),
    ]);
    const cells = ROWS.flatMap((row) => CALLERS.map((caller) => cellName(row, caller)));
    const differences: string[] = [];
    for (const cell of cells) {
      const [expected, found] = [expectedTable.get(cell)!, foundTable.get(cell)!];
      if (found !== expected) differences.push(`${cell}\n  etcd:  ${expected}\n  found: ${found}`);
    }
    t.diagnostic(`${ROWS.length} requests by ${CALLERS.length} callers`);
    assert.equal(differences.length, 0, differences.join("\n"));
  },
);

async function tableOf(
  testServers: TestServers,
  binary: ServerBinary,
): Promise<Map<string, string>> {
  const server = await testServers.start(binary, await testServers.memberConfig(), {
    flags: CHEAP_PASSWORDS,
  });
  return answerTable(server.client);
}

test(
  "a simple token expires when it has not been used for its TTL",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig(), {
      flags: ["--auth-token-ttl", "1"],
    });
    const admin = new AuthAdmin(server.client);
    await admin.enable("root");
    const token = admin.token!;
    assert.equal(await mayRead(server, token), "ok");
    // Each use extends the TTL, so the pauses become longer.
    let outcome = "ok";
    for (let pauseMs = 500; outcome === "ok" && pauseMs < 60_000; pauseMs *= 2) {
      await new Promise((resolve) => void setTimeout(resolve, pauseMs));
      outcome = await mayRead(server, token);
    }
    assert.equal(outcome, "16 etcdserver: invalid auth token");
  },
);

test(
  "a member with an empty --auth-token issues no tokens, not even for a correct password",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const outcomes: string[][] = [];
    for (const binary of [reference(), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig(), {
        flags: ["--auth-token", ""],
      });
      const admin = new AuthAdmin(server.client);
      await admin.call("UserAdd", { name: "root", password: "right" });
      await admin.call("RoleAdd", { name: "root" });
      await admin.call("UserGrantRole", { user: "root", role: "root" });
      const logIn = async (password: string): Promise<string> => {
        const request = authRequest("Authenticate", { name: "root", password });
        return describeAuthAnswer(
          "Authenticate",
          await server.client.send(authPath("Authenticate"), request),
        );
      };
      const before = await logIn("right");
      await admin.call("AuthEnable");
      const after = [
        await logIn("right"),
        await logIn("wrong"),
        await mayRead(server, undefined),
        await mayRead(server, "x.1"),
      ];
      outcomes.push([before, ...after]);
      await server.stop();
    }
    assert.deepEqual(outcomes[1], outcomes[0]);
  },
);

async function mayRead(server: Server, token: string | undefined, key = "k"): Promise<string> {
  const request = encode("RangeRequest", { key: Buffer.from(key) });
  const answer = await server.client.send("/etcdserverpb.KV/Range", request, undefined, token);
  return answer.kind === "error" ? `${answer.code} ${answer.text}` : "ok";
}

async function mayWrite(server: Server, token: string | undefined, key = "k"): Promise<string> {
  const request = encode("PutRequest", { key: Buffer.from(key), value: Buffer.from("v") });
  const answer = await server.client.send("/etcdserverpb.KV/Put", request, undefined, token);
  return answer.kind === "error" ? `${answer.code} ${answer.text}` : "ok";
}

const DENIED = "7 etcdserver: permission denied";

test(
  "users and roles are kept when a data directory moves from etcd to Walnut and back",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const first = await testServers.start(etcd("3.5.16"), memberConfig);
    const admin = new AuthAdmin(first.client);
    await admin.addRole("readers", "read", "a", "m");
    await admin.addUser("alice", "of etcd", ["readers"]);
    await admin.call("UserAdd", { name: "bare", options: { no_password: true } });
    await admin.enable("secret");
    const status = await admin.ask("AuthStatus");
    await first.stop();

    const second = await testServers.start(underTest(), memberConfig);
    const secondAdmin = new AuthAdmin(second.client);
    assert.equal(await mayRead(second, undefined), "3 etcdserver: user name is empty");
    await assert.rejects(secondAdmin.login("alice", "wrong"), {
      message: /^3 etcdserver: authentication failed/,
    });
    await secondAdmin.loginAsRoot("secret");
    assert.equal(await secondAdmin.ask("AuthStatus"), status);
    const alice = await secondAdmin.login("alice", "of etcd");
    assert.equal(await mayRead(second, alice), "ok");
    assert.equal(await mayWrite(second, alice), DENIED);
    assert.equal(await mayRead(second, alice, "z"), DENIED);
    await secondAdmin.addRole("writers", "write", "k", "\0");
    await secondAdmin.addUser("bob", "of Walnut", ["writers"]);
    await secondAdmin.call("UserChangePassword", { name: "alice", password: "changed" });
    const lists = [
      await secondAdmin.ask("UserList"),
      await secondAdmin.ask("RoleList"),
      await secondAdmin.ask("RoleGet", { name: "writers" }),
    ];
    const later = await secondAdmin.ask("AuthStatus");
    await second.stop();

    const third = await testServers.start(reference(), memberConfig);
    const thirdAdmin = new AuthAdmin(third.client);
    await thirdAdmin.loginAsRoot("secret");
    assert.equal(await thirdAdmin.ask("AuthStatus"), later);
    assert.deepEqual(
      [
        await thirdAdmin.ask("UserList"),
        await thirdAdmin.ask("RoleList"),
        await thirdAdmin.ask("RoleGet", { name: "writers" }),
      ],
      lists,
    );
    await assert.rejects(thirdAdmin.login("alice", "of etcd"));
    assert.equal(await mayRead(third, await thirdAdmin.login("alice", "changed")), "ok");
    const bob = await thirdAdmin.login("bob", "of Walnut");
    assert.equal(await mayWrite(third, bob, "zz"), "ok");
    assert.equal(await mayRead(third, bob, "zz"), DENIED);
    assert.equal(await mayWrite(third, bob, "j"), DENIED);
  },
);

const REQUESTS = Number(process.env["WALNUT_REQUESTS"] ?? 2_000);

test(
  "random requests while users, roles and permissions change get the same answers",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const result = await compareServices(
      { seed, requests: REQUESTS },
      reference(),
      asReference(underTest()),
    );
    t.diagnostic(
      `seed ${seed}: ${result.requests} requests, ${result.errors.size} different errors, ${result.withAuth} succeeded while authentication was enabled`,
    );
    assert.ok(result.errors.size > 15, "some requests were invalid");
    assert.ok(result.withAuth > 20, "some requests were permitted");
  },
);

test(
  "any range is permitted or denied as by etcd, also with an end before the key",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    t.diagnostic(`seed ${seed}`);
    const random = new SeededRandom(seed);
    const text = (): string =>
      Array.from({ length: random.between(1, 3) }, () =>
        random.pick("a b c d e f g h".split(" ")),
      ).join("");
    const ranges = Array.from(
      { length: 40 },
      () => [text(), random.pick(["", "\0", text()])] as const,
    );
    const requests = Array.from({ length: 1_500 }, () => ({
      key: Buffer.from(text()),
      range_end: Buffer.from(text()),
    }));
    const testServers = TestServers.for(t);
    const outcomes: string[][] = [];
    for (const binary of [reference(), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig(), {
        flags: CHEAP_PASSWORDS,
      });
      const admin = new AuthAdmin(server.client);
      await admin.call("RoleAdd", { name: "role" });
      // Some ranges are empty.
      for (const [key, end] of ranges) {
        await admin.grant("role", "read", key, end).catch(() => undefined);
      }
      await admin.addUser("alice", "alice", ["role"]);
      await admin.enable("root");
      const token = await admin.login("alice", "alice");
      const answers: string[] = [];
      for (const message of requests) {
        const answer = await server.client.send(
          "/etcdserverpb.KV/Range",
          encode("RangeRequest", { ...message, serializable: true }),
          undefined,
          token,
        );
        answers.push(
          `${describeMessage(message)}: ${answer.kind === "error" ? answer.text : "ok"}`,
        );
      }
      outcomes.push(answers);
    }
    assert.deepEqual(outcomes[1], outcomes[0]);
  },
);

/** A signing method of each family, with keys that some libraries reject and etcd accepts. */
const SIGNATURES = {
  RS256: () => generateKeyPairSync("rsa", { modulusLength: 1024 }),
  PS384: () => generateKeyPairSync("rsa", { modulusLength: 2048 }),
  ES512: () => generateKeyPairSync("ec", { namedCurve: "P-521" }),
  HS256: undefined,
};

test(
  "Walnut accepts etcd's signed tokens, and etcd accepts Walnut's",
  { skip: skipReason() },
  async (t) => {
    for (const [method, makePair] of Object.entries(SIGNATURES)) {
      const testServers = TestServers.for(t);
      const keys = keysFor(testServers.folder, makePair?.());
      const flags = [...CHEAP_PASSWORDS, "--auth-token", `jwt,sign-method=${method},${keys}`];
      const [etcdServer, testedServer] = await testServers.startPair(
        reference(),
        asReference(underTest()),
        { flags },
      );
      const tokens: (string | undefined)[] = [];
      for (const server of [etcdServer, testedServer]) {
        const admin = new AuthAdmin(server.client);
        await admin.enable("root"); // the same changes, so the same auth revision
        tokens.push(admin.token);
      }
      for (const server of [etcdServer, testedServer]) {
        for (const token of tokens) {
          assert.equal(await mayRead(server, token), "ok", `${method} at ${server.binary.name}`);
        }
      }
      const change = new AuthAdmin(testedServer.client);
      await change.loginAsRoot("root");
      await change.call("RoleAdd", { name: "later" });
      for (const token of tokens) {
        assert.equal(await mayRead(testedServer, token), OLD_REVISION, method);
      }
      await testServers.clear();
    }
  },
);

const OLD_REVISION = "3 etcdserver: revision of auth store is old";

type KeyPair = Record<"publicKey" | "privateKey", KeyObject>;

/**
 * Writes the keys to files and returns the options that name them; without a key pair, a shared
 * secret.
 */
function keysFor(folder: string, pair: KeyPair | undefined): string {
  const [publicPath, privatePath] = [join(folder, "token.pub"), join(folder, "token.key")];
  if (pair === undefined) {
    writeFileSync(privatePath, "a shared secret");
    return `priv-key=${privatePath}`;
  }
  writeFileSync(publicPath, pair.publicKey.export({ format: "pem", type: "spki" }));
  writeFileSync(privatePath, pair.privateKey.export({ format: "pem", type: "pkcs8" }));
  return `pub-key=${publicPath},priv-key=${privatePath}`;
}

test(
  "Walnut does not start with token keys with which nobody could log in to etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const cases: [method: string, pair: KeyPair, why: RegExp][] = [
      [
        "ES512",
        generateKeyPairSync("ec", { namedCurve: "P-256" }),
        /is on the curve P-256, but ES512 needs P-521/,
      ],
      [
        "PS512",
        generateKeyPairSync("rsa", { modulusLength: 1024 }),
        /has 1024 bits, but PS512 needs at least 1034/,
      ],
    ];
    for (const [method, pair, why] of cases) {
      const flags = [
        "--auth-token",
        `jwt,sign-method=${method},${keysFor(testServers.folder, pair)}`,
      ];
      const etcdServer = await testServers.start(reference(), await testServers.memberConfig(), {
        flags,
      });
      await assert.rejects(
        new AuthAdmin(etcdServer.client).enable("root"),
        /^Error: \d+ /,
        `${method}: logins fail`,
      );
      const { exit, log } = await runToEnd(underTest(), await testServers.memberConfig(), {
        flags,
      });
      assert.ok(exit !== "still running" && exit.code !== 0, method);
      assert.match(log.join("\n"), why);
    }
  },
);
