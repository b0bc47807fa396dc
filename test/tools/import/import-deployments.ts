/**
 * A deployment with `walnut import` does what was reviewed, or fails: with Walnut and with real
 * etcd.
 */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { LeaseGrantRequest } from "../../../src/client/exports.ts";
import { type ServerBinary, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { type CommandOutput, CommandRunner } from "../../support/command-runner.ts";
import { TestServers } from "../../support/servers.ts";
import { type Contents, numbered, paste, Store, undoLines } from "./import-store.ts";

const PRUNE = ["--prefix=/shop/", "--prune"];

export function describeDeployments(
  name: string,
  binary: () => ServerBinary,
  skip: string | false = false,
): void {
  void describe(`deployments to ${name}`, { skip }, () => {
    let servers: TestServers;
    let runner: CommandRunner;
    let store: Store;

    before(async () => {
      servers = new TestServers();
      runner = new CommandRunner(servers.folder);
      const flags = ["--max-request-bytes=4000000"];
      store = new Store(await servers.start(binary(), await servers.memberConfig(), { flags }));
    });

    after(async () => {
      store.client.close();
      await runner.close();
      await servers.clear();
    });

    const command = (...args: string[]): Promise<CommandOutput> => runner.start(args).ended;
    const runImport = (...args: string[]): Promise<CommandOutput> =>
      command("import", ...args, `--endpoints=${store.url}`);
    const runDiff = (...args: string[]): Promise<CommandOutput> =>
      command("diff", ...args, `--endpoints=${store.url}`);

    function file(path: string, content: string | Contents): string {
      const whole = join(servers.folder, path);
      mkdirSync(dirname(whole), { recursive: true });
      writeFileSync(
        whole,
        typeof content === "string" ? content : JSON.stringify(content, null, 1),
      );
      return path;
    }

    async function fingerprintOf(...args: string[]): Promise<string> {
      const { stdout, stderr } = await runImport(...args, "--dry-run");
      return /--fingerprint=(\w+)\n$/.exec(stdout)?.[1] ?? assert.fail(stdout + stderr);
    }

    async function assertRejected(args: readonly string[], error: RegExp): Promise<CommandOutput> {
      const revision = await store.revision();
      const output = await runImport(...args);
      assert.match(output.stderr, error);
      assert.deepEqual([output.code, await store.revision()], [1, revision]);
      return output;
    }

    /** Starts an import of many small transactions as a process of its own. */
    function spawnImport(contents: Contents): ChildProcessWithoutNullStreams {
      const args = [
        "import",
        file("many.json", contents),
        "--max-txn-ops=1",
        `--endpoints=${store.url}`,
      ];
      const [node, ...words] = [...walnut().command, ...args];
      return spawn(node!, words, { cwd: servers.folder });
    }

    void it("rejects a prefix that ends in a name where it would delete keys or be joined to a name", async () => {
      await store.reset({ "/shopping/cart": "1" });
      const path = file("prefixes.json", { "/shop/a": "1", "/shop2/b": "1" });
      file("plain/mode", "on");
      for (const [args, error] of [
        [
          [path, "--prefix=/shop", "--prune"],
          /--prefix=\/shop also covers .* as in --prefix=\/shop\//,
        ],
        [[path, "--prefix=/shop", "--dest-prefix=/b/", "--prune"], /--prefix=\/shop also covers/],
        [
          [path, "--prefix=/shop/", "--dest-prefix=/café", "--prune"],
          /--dest-prefix=\/café also covers/,
        ],
        [[path, "--prefix=/shop", "--dest-prefix=/b/"], /"\/shop\/a" would become "\/b\/\/a"/],
        [[path, "--prefix=/shop", "--dest-prefix=/b"], /"\/shop2\/b" would become "\/b2\/b"/],
        [["plain", "--dest-prefix=/shop"], /"mode" would become "\/shopmode"/],
        [["plain=/shop"], /"mode" would become "\/shopmode"/],
      ] as const) {
        await assertRejected(args, error);
      }
      assert.equal((await runDiff("plain", "--dest-prefix=/shop")).code, 2);

      assert.equal((await runImport(path, "--dest-prefix=/eu")).code, 0);
      assert.equal((await runImport("plain", "--dest-prefix=app:", "--prune")).code, 0);
      const moved = { "/eu/shop/a": "1", "/eu/shop2/b": "1", "app:mode": "on" };
      assert.deepEqual(await store.contents(), { ...moved, "/shopping/cart": "1" });
    });

    void it("writes the other keys and fails if a key of the source has a lease in the cluster", async () => {
      await store.reset();
      const { ID } = await store.client.leaseGrant(LeaseGrantRequest.create({ TTL: 600 }));
      await store.put("/shop/leader", "other", ID);
      const { code, stderr } = await runImport(
        file("leased.json", { "/shop/leader": "me", "/shop/a": "1" }),
      );
      assert.match(
        stderr,
        /Wrote 1 key[^]*1 key of the source could not be written, beginning with "\/shop\/leader"/,
      );
      assert.deepEqual(
        [code, await store.contents()],
        [1, { "/shop/a": "1", "/shop/leader": "other" }],
      );
    });

    void it("writes only the plan that has the given fingerprint", async () => {
      const long = "x".repeat(500);
      const source = { "/shop/same": "1", "/shop/mode": "new", "/shop/long": `${long}1` };
      await store.reset({ "/shop/same": "1", "/shop/mode": "old", "/shop/gone": "1" });
      const args = [file("reviewed.json", source), ...PRUNE];
      const reviewed = `--fingerprint=${await fingerprintOf(...args)}`;
      const changed = /the plan is not the one with the fingerprint/;

      // The plan shows only the beginning of a long value, but the fingerprint covers all of it.
      await assertRejected(
        [file("edited.json", { ...source, "/shop/long": `${long}2` }), ...PRUNE, reviewed],
        changed,
      );
      await assertRejected([args[0]!, reviewed], changed);
      await assertRejected([...args, "--fingerprint="], /--fingerprint needs the 16 characters/);
      await store.put("/shop/extra", "1");
      const { stdout } = await assertRejected([...args, reviewed], changed);
      assert.match(stdout, /^delete {2}\/shop\/extra {2}1$[^]*--fingerprint=\w+\n$/m);
      await store.delete("/shop/extra");

      const { ID } = await store.client.leaseGrant(LeaseGrantRequest.create({ TTL: 600 }));
      await store.put("/shop/lock", "held", ID);
      await store.put("/shop/same", "1");
      await store.put("/other", "1");
      const json = await runImport(...args, "--dry-run", "--json", "--max-txn-ops=1");
      assert.match(json.stdout, new RegExp(`"fingerprint":"${reviewed.split("=")[1]}"`));
      assert.equal((await runImport(...args, reviewed)).code, 0);
      assert.deepEqual(await store.contents(), { ...source, "/shop/lock": "held", "/other": "1" });
    });

    void it("has a fingerprint that does not depend on masked values, but on a write to their keys", async () => {
      await store.reset({ "/shop/secrets/pin": "0000" });
      const secrets = (pin: string, host = "db"): string =>
        file("secrets.json", {
          "/shop/secrets/pin": pin,
          "/shop/db": `postgres://shop:${pin}@${host}/x`,
          "/shop/object": JSON.stringify({ apiVersion: "v1", kind: "Secret", data: { pin } }),
        });
      const fingerprint = await fingerprintOf(secrets("1234"));
      assert.equal(await fingerprintOf(secrets("987654")), fingerprint);
      assert.equal(await fingerprintOf(secrets("1234"), "--show-secrets"), fingerprint);
      assert.notEqual(await fingerprintOf(secrets("1234", "other")), fingerprint);
      await store.put("/shop/secrets/pin", "1111");
      assert.notEqual(await fingerprintOf(secrets("1234")), fingerprint);
    });

    void it("makes one plan of several sources, and diff takes the same list", async () => {
      await store.reset({
        "/shop/old": "1",
        "/shop/secrets/db": "hunter2",
        "/shop/files/old.html": "1",
      });
      file("site/pages/a.html", "<p>");
      const sources = [
        file("a=b.yaml", "/shop/mode: on\n/shop/z: 1\n"),
        `${file("secrets.yaml", "db: hunter3\n")}=/shop/secrets/`,
        "site=/shop/files/",
      ];
      assert.equal((await runDiff(...sources, "--prefix=/shop/")).code, 1);
      const { code, stdout } = await runImport(...sources, ...PRUNE);
      assert.match(
        stdout,
        /Plan: 3 keys to create, 1 to change, 2 to delete; 0 unchanged.\nIt takes one transaction/,
      );
      assert.doesNotMatch(stdout, /hunter/);
      const expected = {
        "/shop/files/pages/a.html": "<p>",
        "/shop/mode": "on",
        "/shop/secrets/db": "hunter3",
        "/shop/z": "1",
      };
      assert.deepEqual([code, await store.contents()], [0, expected]);
      assert.equal((await runDiff(...sources, "--prefix=/shop/")).code, 0);
      assert.equal((await command("diff", ...sources, store.url, "--prefix=/shop/")).code, 0);

      const twice = file("twice.yaml", "/shop/a: 1\n/shop/z: 1\n");
      for (const [more, error] of [
        [twice, /"\/shop\/z" is in two sources: a=b\.yaml, line 2 and twice\.yaml, line 2/],
        [
          `${file("failed.yaml", "")}=/shop/secrets/`,
          /failed\.yaml has no keys, so --prune would delete the keys that this source is meant to supply/,
        ],
        ["site", /site has no keys for "\/shop\/"/],
        ["site=/files/", /the destination is not below \/shop\//],
        ["site=", /the destination is missing/],
        [
          file("large.json", { "/shop/b": "x".repeat(1_600_000) }),
          /: large\.json(, line 2)?: the value of "\/shop\/b"/,
        ],
      ] as const) {
        await assertRejected([...sources, more, ...PRUNE], error);
      }
      for (const more of [twice, "site"]) {
        assert.equal((await runDiff(...sources, more, "--prefix=/shop/")).code, 2);
      }
    });

    void it("prints the way back after a hangup", async () => {
      await store.reset();
      const revision = await store.revision();
      const child = spawnImport(numbered(2_000, "1"));
      child.stdout.resume();
      const errors = readText(child.stderr);
      while (child.exitCode === null && (await store.revision()) === revision);
      child.kill("SIGHUP");
      await once(child, "exit");
      assert.match(await errors, /Wrote only \d+ of 2000 keys/);
      await paste(undoLines({ stdout: await errors }));
      assert.deepEqual([child.exitCode, await store.contents()], [1, {}]);
    });

    void it("prints the way back where the reader of its output has gone", async () => {
      await store.reset();
      const child = spawnImport(numbered(30, "1"));
      const errors = readText(child.stderr);
      await once(child.stdout, "data");
      child.stdout.destroy();
      assert.match(await errors, /Wrote 30 keys/);
      await paste(undoLines({ stdout: await errors }));
      assert.deepEqual(await store.contents(), {});
    });

    void it("has a way back for an old value above the default limit of a request", async () => {
      await store.reset();
      const large = { "/shop/large": "x".repeat(3_000_000) };
      assert.equal(
        (await runImport(file("large.json", large), "--max-request-bytes=4000000")).code,
        0,
      );
      const done = await runImport(file("small.json", { "/shop/large": "1" }));
      await paste(undoLines(done));
      assert.ok((await store.contents())["/shop/large"] === large["/shop/large"]);
    });

    void it("applies a reviewed plan through other endpoints, and takes it back while a member is down", async () => {
      const cluster = await Cluster.start(servers, [binary(), binary(), binary()]);
      const leader = await cluster.leader();
      const follower = cluster.others(leader)[0]!;
      const all = [follower, ...cluster.others(follower)]
        .map(({ address }) => `http://${address}`)
        .join(",");
      const path = file("three.json", { "/shop/mode": "on" });
      const review = await command("import", path, "--dry-run", `--endpoints=${leader.address}`);
      const done = await command(
        "import",
        path,
        /--fingerprint=\w+/.exec(review.stdout)![0],
        `--endpoints=${all}`,
      );
      assert.match(done.stdout, /^Cluster \w+ at http:[^]*Wrote 1 key/, done.stderr);
      await follower.kill();
      await paste(undoLines(done));
      assert.equal(
        (await command("get", "/shop/mode", `--endpoints=${leader.address}`)).stdout,
        "",
      );
      await cluster.stop();
    });
  });
}
