/** `walnut undo` writes nothing wrong, and fails unless it has restored every key. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
} from "../../../src/base/proto/generated/etcdserverpb/maintenance.ts";
import { DeleteRangeRequest, LeaseGrantRequest } from "../../../src/client/exports.ts";
import type { ServerBinary } from "../../support/binaries.ts";
import { type CommandOutput, CommandRunner } from "../../support/command-runner.ts";
import { TestServers } from "../../support/servers.ts";
import { bytes, Store } from "../import/import-store.ts";

const REQUEST_BYTES_MAX = 100_000;

export function describeUndo(
  name: string,
  binary: () => ServerBinary,
  skip: string | false = false,
): void {
  void describe(`undo in ${name}`, { skip }, () => {
    let servers: TestServers;
    let runner: CommandRunner;
    let staging: Store;
    let production: Store;

    // Both members have one name and one peer URL, and so one cluster ID. Staging has stopped.
    before(async () => {
      servers = new TestServers();
      runner = new CommandRunner(servers.folder);
      const config = await servers.memberConfig();
      staging = new Store(await servers.start(binary(), config));
      await staging.put("database", "staging");
      await staging.delete("database");
      await staging.put("later", "1");
      staging.client.close();
      await staging.server.stop();
      const flags = [`--max-request-bytes=${REQUEST_BYTES_MAX}`];
      production = new Store(
        await servers.start(binary(), { ...config, dataDir: `${config.dataDir}2` }, { flags }),
      );
      for (const key of ["a", "b", "c"]) await production.put(key, "1");
    });

    after(async () => {
      production.client.close();
      await runner.close();
      await servers.clear();
    });

    const undo = (revision: number, ...args: string[]): Promise<CommandOutput> =>
      runner.start(["undo", ...args, `--revision=${revision}`, `--endpoints=${production.url}`])
        .ended;

    /** Deletes all keys below `app/`, and returns that revision. */
    async function deleteByMistake(): Promise<number> {
      const request = DeleteRangeRequest.create({ key: bytes("app/"), rangeEnd: bytes("app0") });
      return (await production.client.deleteRange(request)).header!.revision;
    }

    void it("writes nothing into another cluster with the same ID", async () => {
      const { code, stderr } = await undo(
        3,
        staging.server.memberConfig.dataDir,
        "--force",
        "--include-uncertain",
      );
      assert.match(
        stderr,
        /from another cluster with the same ID, because they differ in the key database/,
      );
      assert.equal(code, 1);
      assert.equal((await production.contents())["database"], undefined);
    });

    void it("names a value that is too large, restores the others, and fails", async () => {
      await production.reset({ "app/a": "1", "app/z": "2" });
      await production.put("app/large", "x".repeat(REQUEST_BYTES_MAX - 45));
      const { code, stdout } = await undo(await deleteByMistake());
      assert.match(stdout, /^skipped +app\/large +its old value is too large/m);
      assert.equal(code, 1);
      assert.deepEqual(await production.contents(), { "app/a": "1", "app/z": "2" });
    });

    void it("fails if it skips a lock or a newer key, and succeeds if it skips none", async () => {
      await production.reset({ "app/a": "1" });
      const { ID: lease } = await production.client.leaseGrant(
        LeaseGrantRequest.create({ TTL: 3600 }),
      );
      await production.put(`app/lock/${lease.toString(16)}`, "", lease);
      const revision = await deleteByMistake();
      await production.put("app/a", "newer");
      assert.equal((await undo(revision, "--prefix=app/a")).code, 1);
      assert.equal((await undo(revision, "--prefix=app/a", "--force")).code, 0);
      const { code, stdout } = await undo(revision, "--force");
      assert.match(stdout, /^skipped +app\/lock\/\w+ +it is the key of a lock/m);
      assert.equal(code, 1);
      assert.deepEqual(await production.contents(), { "app/a": "1" });
    });

    void it("advises a compaction under NOSPACE after which it still works", async () => {
      await production.reset({ "app/a": "1" });
      const revision = await deleteByMistake();
      const { header } = await production.client.memberList(false);
      await production.client.alarm({
        action: AlarmAction.ACTIVATE,
        memberID: header!.memberId,
        alarm: AlarmType.NOSPACE,
      });
      const { code, stderr } = await undo(revision);
      assert.equal(code, 1);
      const advisedCommands = [...stderr.matchAll(/`walnut ([^`]+)`/g)].map(([, words]) => words!);
      assert.deepEqual(advisedCommands, [`compaction ${revision - 1}`, "defrag", "alarm disarm"]);
      for (const words of advisedCommands) {
        assert.equal(
          (await runner.start([...words.split(" "), `--endpoints=${production.url}`]).ended).code,
          0,
        );
      }
      assert.equal((await undo(revision)).code, 0);
      assert.deepEqual(await production.contents(), { "app/a": "1" });
    });
  });
}
