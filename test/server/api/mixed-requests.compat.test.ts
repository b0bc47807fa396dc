/**
 * Requests that Walnut rejects, and whose writes a member of etcd would keep if they reached the
 * log.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { asReference, etcd, skipReason, walnut } from "../../support/binaries.ts";
import { inShell } from "../../support/check-switch.ts";
import { Cluster } from "../../support/cluster.ts";
import { askGateway } from "../../support/gateway.ts";
import { TestServers } from "../../support/servers.ts";

test(
  "a transaction that etcd applies differently is rejected before the log",
  { skip: skipReason() },
  async (t) => {
    const binaries = [asReference(walnut()), etcd("3.5.16")];
    const cluster = await Cluster.start(TestServers.for(t), binaries, { flags: CHEAP_PASSWORDS });
    const [ours, theirs] = cluster.members.map(({ client }) => client);
    const [atWalnut, atEtcd] = cluster.members.map(({ address }) => `--endpoints=${address}`);
    const output = async (line: string): Promise<string> => {
      const { stdout, stderr } = await inShell(line);
      return stdout + stderr;
    };
    const txn = (success: string, failure = "", flags = ""): Promise<string> =>
      output(`printf '\\n${success}\\n\\n${failure}\\n\\n' | walnut txn ${atWalnut} ${flags}`);

    await theirs!.call("LeaseGrant", { ID: 7, TTL: 600 });
    await output(`walnut put other 1 --lease=7 ${atEtcd}`);
    await ours!.call("Compact", { revision: await ours!.put("other2", "1") });
    assert.match(await txn("put app rejected\\nget other --rev=1"), /has been compacted/);
    assert.match(await txn("put app rejected\\nget other --rev=99"), /future revision/);
    assert.match(
      await txn("put app kept", "get other --rev=1"),
      /^SUCCESS/,
      "a branch that is not taken does not count",
    );

    const admin = new AuthAdmin(theirs!);
    await admin.addRole("app", "readwrite", "app");
    await admin.addUser("app", "a", ["app"]);
    await admin.enable("r");
    assert.match(await txn("put app kept", "", "--user=app:a"), /^SUCCESS/);
    for (const operations of ["put app rejected --lease=7", "put app rejected\\nget other"]) {
      assert.match(await txn(operations, "", "--user=app:a"), /permission denied/);
    }

    const state = (at: string): Promise<string> =>
      output(`walnut get app -w fields --user=root:r ${at} | grep -E 'Revision|Value'`);
    assert.match(await state(atWalnut!), /"kept"/);
    assert.equal(await state(atEtcd!), await state(atWalnut!));
  },
);

test(
  "during an alarm, a request that Walnut denies has no effect on etcd",
  { skip: skipReason() },
  async (t) => {
    const binaries = [asReference(walnut()), etcd("3.5.16")];
    const cluster = await Cluster.start(TestServers.for(t), binaries, { flags: CHEAP_PASSWORDS });
    const [atWalnut, atEtcd] = cluster.members.map(({ address }) => `--endpoints=${address}`);
    const etcdClient = cluster.members[1]!.client;
    const output = async (line: string): Promise<string> => {
      const { stdout, stderr } = await inShell(line);
      return stdout + stderr;
    };

    await etcdClient.call("LeaseGrant", { ID: 7, TTL: 600 });
    await output(`walnut put other kept --lease=7 ${atEtcd}`);
    await etcdClient.put("app", "1");
    const admin = new AuthAdmin(etcdClient);
    await admin.addRole("app", "readwrite", "app");
    await admin.addUser("app", "a", ["app"]);
    await admin.enable("r");
    const alarm = await askGateway(cluster.members[1]!.address, {
      path: "/v3/maintenance/alarm",
      headers: { authorization: await admin.login("root", "r") },
      body: JSON.stringify({ action: "ACTIVATE", memberID: "1", alarm: "NOSPACE" }),
    });
    assert.match(alarm.body, /NOSPACE/);

    const deniedCommands = [
      "walnut del other",
      "printf '\\ndel other\\n\\n\\n' | walnut txn",
      "walnut lease revoke 7",
      "walnut user grant-role app root",
      "walnut auth disable",
    ];
    for (const command of deniedCommands) {
      assert.match(
        await output(`${command} --user=app:a ${atWalnut}`),
        /permission denied/,
        command,
      );
    }
    assert.equal(await output(`walnut del app --user=app:a ${atWalnut}`), "1\n");

    for (const member of [atWalnut, atEtcd]) {
      assert.equal(await output(`walnut get "" --prefix --user=root:r ${member}`), "other\nkept\n");
      assert.match(await output(`walnut get other --user=app:a ${member}`), /permission denied/);
    }
  },
);
