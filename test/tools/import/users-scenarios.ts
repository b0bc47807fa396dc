/** `walnut auth export`, `import` and `diff`. The same scenarios run with Walnut and with real etcd. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import * as fc from "fast-check";
import { AuthDefinition } from "../../../src/base/proto/generated/etcdserverpb/auth.ts";
import { HANG_MS } from "../../../src/base/test-support/until.ts";
import { Client, PutRequest, RangeRequest, RpcError } from "../../../src/client/exports.ts";
import { ImportError } from "../../../src/tools/import/errors.ts";
import {
  type Access,
  ACCESS_TYPES,
  type Permission,
  permissionsOf,
} from "../../../src/tools/import/users/access.ts";
import { applySteps } from "../../../src/tools/import/users/apply-steps.ts";
import { orderSteps } from "../../../src/tools/import/users/order-steps.ts";
import { planSteps } from "../../../src/tools/import/users/plan-steps.ts";
import { readCluster } from "../../../src/tools/import/users/read-cluster.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import type { ServerBinary } from "../../support/binaries.ts";
import { type CommandOutput, CommandRunner } from "../../support/command-runner.ts";
import { TestServers } from "../../support/servers.ts";

const { methods } = AuthDefinition;
const RUNS = process.env["WALNUT_CASES"] === "all" ? 300 : 12;
const NOBODY: Access = { users: new Map(), roles: new Map() };

const SHOP = `
roles:
  shop:
    permissions:
      - { access: readwrite, prefix: /shop/ }
users:
  shop:
    roles: [shop]
`;

/** Several ranges have the same first key, for which etcd adds a grant instead of replacing one. */
const RANGES = [
  ["a/", ""],
  ["a/", "a0"],
  ["a/", "\0"],
  ["b", ""],
].map(([key, rangeEnd]) => ({ key: Buffer.from(key!), rangeEnd: Buffer.from(rangeEnd!) }));

const anyPermissions = fc
  .array(fc.tuple(fc.constantFrom(...ACCESS_TYPES), fc.constantFrom(...RANGES)), { maxLength: 4 })
  .map((pairs) => permissionsOf(pairs.map(([type, range]): Permission => ({ type, ...range }))));

const anyRoleNames = fc.subarray(["r1", "r2"]);

const anyAccess = fc
  .tuple(fc.dictionary(fc.constantFrom("r1", "r2"), anyPermissions, { minKeys: 1 }), anyRoleNames)
  .map(([roles, names]): Access => ({
    roles: new Map(Object.entries(roles)),
    users: new Map([["app", new Set(names.filter((name) => name in roles))]]),
  }));

/** Which of a few requests the server allows this client. */
async function allowedRequests(client: Client): Promise<Set<string>> {
  const requests = new Map<string, () => Promise<unknown>>();
  for (const [index, range] of RANGES.entries()) {
    requests.set(`read range ${index}`, () => client.range(RangeRequest.create(range)));
  }
  for (const key of ["a/", "a/x", "b"]) {
    requests.set(`write ${key}`, () => client.put(PutRequest.create({ key: Buffer.from(key) })));
  }
  const allowed = new Set<string>();
  const attempts = [...requests].map(async ([name, send]) => {
    try {
      await send();
      allowed.add(name);
    } catch (error) {
      if (!(error instanceof RpcError) || !error.text.endsWith("permission denied")) throw error;
    }
  });
  await Promise.all(attempts);
  return allowed;
}

/** A client that runs `check` after each change of a user or a role. */
function checkedAfterChanges(client: Client, check: () => Promise<void>): Client {
  const auth: Client["auth"] = async (method, request) => {
    const response = await client.auth(method, request);
    if (!/Get|List|Status/.test(method.name)) await check();
    return response;
  };
  return { auth } as Client;
}

export function describeUsersFile(
  name: string,
  binary: () => ServerBinary,
  skip: string | false = false,
): void {
  void describe(`the file of users with ${name}`, { skip }, () => {
    let servers: TestServers;
    let runner: CommandRunner;
    let admin: AuthAdmin;
    let url: string;
    let root: Client;

    const connect = (user: string, password: string): Client =>
      new Client({
        endpoints: [url],
        user: { name: user, password },
        dialTimeoutMs: HANG_MS,
        callTimeoutMs: HANG_MS,
      });

    async function makeEqual(wanted: Access, client = root): Promise<void> {
      const { access, authRevision } = await readCluster(root);
      const steps = orderSteps(planSteps(access, wanted, "prune"), access);
      await applySteps(client, authRevision, steps, { onApplied: () => undefined });
    }

    function auth(line: string, login = "--user=root:secret"): Promise<CommandOutput> {
      const connection = [
        `--endpoints=${url}`,
        "--command-timeout=60s",
        "--dial-timeout=60s",
        login,
      ];
      return runner.start(["auth", ...line.split(" "), ...connection]).ended;
    }

    async function mustAuth(line: string, login?: string): Promise<string> {
      const { code, stdout, stderr } = await auth(line, login);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    }

    async function assertRefused(line: string, error: RegExp, login?: string): Promise<void> {
      const { authRevision } = await readCluster(root);
      const { code, stderr } = await auth(line, login);
      assert.match(stderr, error);
      assert.deepEqual([code, (await readCluster(root)).authRevision], [1, authRevision]);
    }

    const save = (text: string): void => writeFileSync(join(servers.folder, "users.yaml"), text);

    before(async () => {
      servers = new TestServers();
      runner = new CommandRunner(servers.folder);
      const server = await servers.start(binary(), await servers.memberConfig(), {
        flags: CHEAP_PASSWORDS,
      });
      url = `http://${server.address}`;
      admin = new AuthAdmin(server.client);
      await admin.enable("secret");
      root = connect("root", "secret");
    });

    beforeEach(() => makeEqual(NOBODY));

    after(async () => {
      root.close();
      await runner.close();
      await servers.clear();
    });

    void it("writes the plan that was reviewed, and no other", async () => {
      save(SHOP);
      const plan = await mustAuth("import users.yaml --dry-run");
      assert.deepEqual(plan.split("\n").slice(2, 6), [
        "create  user shop  without a password",
        "create  role shop",
        "grant   role shop  { access: readwrite, prefix: /shop/ }",
        "grant   user shop  role shop",
      ]);
      const [reviewed] = /--fingerprint=\w+/.exec(plan)!;
      assert.equal((await auth("diff users.yaml")).code, 1);

      save(SHOP.replace("/shop/", "/"));
      await assertRefused(
        `import users.yaml ${reviewed}`,
        /the plan is not the one with the fingerprint/,
      );
      await assertRefused("import users.yaml --fingerprint=", /--fingerprint needs/);

      save(SHOP);
      await root.put(PutRequest.create({ key: Buffer.from("other") }));
      assert.match(await mustAuth(`import users.yaml ${reviewed}`), /Made 4 changes/);
      await mustAuth("diff users.yaml");
      await assert.rejects(admin.login("shop", ""), /authentication failed/);
      assert.equal((await auth("diff missing.yaml")).code, 2);
    });

    void it("exports any range and name so that an import makes the same again", async () => {
      await admin.addRole("1.10", "read", "traefik", "traefil");
      await admin.grant("1.10", "write", "\0", "\0");
      await admin.grant("1.10", "readwrite", "true");
      await admin.grant("1.10", "read", "a\u202e: #", "z");
      const perm = {
        permType: 0 as const,
        key: Uint8Array.of(0xfe),
        rangeEnd: Uint8Array.of(0xff),
      };
      await root.auth(methods.roleGrantPermission, { name: "1.10", perm });
      await admin.addUser("CN=j\u00fcrgen, O=x", "hunter2", ["1.10", "root"]);
      const exported = await mustAuth("export");
      assert.doesNotMatch(exported, /hunter2|\$2a/);

      await makeEqual(NOBODY);
      save(exported);
      await mustAuth("import users.yaml");
      assert.equal(await mustAuth("export"), exported);
      assert.equal((await root.auth(methods.roleGet, { role: "1.10" })).perm.length, 5);
    });

    void it("keeps passwords, and deletes what the file lacks only with --prune", async () => {
      await admin.addUser("shop", "hers");
      await admin.addRole("old", "read", "k");
      await admin.addUser("old", "his", ["old"]);
      save(SHOP);
      await mustAuth("import users.yaml");
      await admin.login("old", "his");
      assert.match(
        (await auth("diff users.yaml")).stdout,
        /delete {2}user old\ndelete {2}role old\n/,
      );

      await mustAuth("import users.yaml --prune");
      await mustAuth("diff users.yaml");
      await admin.login("shop", "hers");
      await admin.login("root", "secret");
      await assertRefused(
        "import users.yaml",
        /only a user with the role root/,
        "--user=shop:hers",
      );
    });

    void it("deletes a leaver before her role grows", async () => {
      await admin.addRole("shop", "read", "k");
      await admin.addUser("ann", "hers", ["shop"]);
      await admin.addUser("shop", "his");
      save(SHOP);
      const plan = await mustAuth("import users.yaml --prune");
      assert.deepEqual(plan.split("\n").slice(2, 6), [
        "delete  user ann",
        "grant   role shop  { access: readwrite, prefix: /shop/ }",
        "revoke  role shop  { access: read, key: k }",
        "grant   user shop  role shop",
      ]);
    });

    void it("takes no access away from its caller, even if a token hides who that is", async () => {
      await admin.addUser("deployer", "pw", ["root"]);
      const token = `--auth-jwt-token=${await admin.login("deployer", "pw")}`;
      save(SHOP);
      await assertRefused(
        "import users.yaml --prune",
        /from deployer, who runs this command/,
        "--user=deployer:pw",
      );
      await assertRefused("import users.yaml --prune", /from deployer, who may be the user/, token);
      save(`${SHOP}  deployer: { roles: [shop] }\n`);
      await assertRefused(
        "import users.yaml",
        /from deployer, who runs this command/,
        "--user=deployer:pw",
      );
      await mustAuth("import users.yaml");
    });

    void it("does not revive a user that was deleted by hand", async () => {
      save(SHOP);
      await mustAuth("import users.yaml");
      await admin.call("UserDelete", { name: "shop" });
      await assertRefused("import users.yaml", /would make its old certificates work again/);
    });

    void it("stops when somebody else changes a role, also during the last step", async () => {
      for (const users of [["a"], ["b", "c"]]) {
        const wanted = {
          roles: new Map(),
          users: new Map(users.map((user) => [user, new Set<string>()])),
        };
        await makeEqual(NOBODY);
        const disturbed = checkedAfterChanges(root, () => admin.call("RoleAdd", { name: "other" }));
        await assert.rejects(makeEqual(wanted, disturbed), { code: "IMPORT_CONFLICT" });
        assert.deepEqual([...(await readCluster(root)).access.users.keys()], [users[0]]);
      }
    });

    void it("allows what is allowed before and after, and no more than either, even if it is killed and run again", async (t) => {
      await admin.addUser("app", "pw");
      const app = connect("app", "pw");
      t.after(() => app.close());
      const withTypes = (...types: readonly Permission["type"][]): Access => ({
        roles: new Map([
          ["r1", permissionsOf(types.map((type, index) => ({ type, ...RANGES[index]! })))],
        ]),
        users: new Map([["app", new Set(["r1"])]]),
      });
      const reductions = [1, 2, 3, 4, 5, 6, 99].map((killAfter): [Access, Access, number] => [
        withTypes("write", "readwrite"),
        withTypes("write", "read"),
        killAfter,
      ]);

      const property = fc.property(
        anyAccess,
        anyAccess,
        fc.integer({ min: 1, max: 12 }),
        async (from, to, killAfter) => {
          // `makeEqual` would not find an order from each earlier state.
          await makeEqual({ roles: new Map(), users: new Map([["app", new Set()]]) });
          await makeEqual(from);
          const states = [await allowedRequests(app)];
          const killed = new Error("killed");
          const observed = checkedAfterChanges(root, async () => {
            states.push(await allowedRequests(app));
            if (states.length === killAfter + 1) throw killed;
          });
          await makeEqual(to, observed).catch((error: unknown) => {
            fc.pre(!(error instanceof ImportError && states.length === 1));
            assert.equal(error, killed);
            return makeEqual(to, observed);
          });
          assert.deepEqual(planSteps((await readCluster(root)).access, to, "prune"), []);
          const kept = states[0]!.intersection(states.at(-1)!);
          for (const state of states) {
            assert.deepEqual([...kept.difference(state)], []);
            assert.deepEqual([...state.difference(states[0]!).difference(states.at(-1)!)], []);
          }
        },
      );
      await fc.assert(property, { numRuns: RUNS + reductions.length, examples: reductions });
    });
  });
}
