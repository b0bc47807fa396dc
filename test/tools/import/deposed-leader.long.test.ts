/** A former leader is healthy, although its log ends with writes that the cluster has replaced. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { InternalRaftRequest } from "../../../src/base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../../src/base/proto/raft.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { putRequest } from "../../../src/server/member/test-support/fixture.ts";
import { openWal } from "../../../src/storage/wal/exports.ts";
import { CommandRunner, type CommandOutput } from "../../support/command-runner.ts";
import { freePort } from "../../support/ports.ts";

const directory = mkdtempSync(join(tmpdir(), "walnut-deposed-leader-"));
const runner = new CommandRunner(directory);
const walnut = (line: string): Promise<CommandOutput> => runner.start(line.split(" ")).ended;

/** Copies the directory `common` to `name`, and appends a put of that name to the copy's log. */
async function copyWithPut(name: string, isCommitted: boolean): Promise<void> {
  cpSync(join(directory, "common"), join(directory, name), { recursive: true });
  const walDir = join(directory, name, "member/wal");
  const { writer, contents } = await openWal(nodePlatform(), walDir, { index: 0, term: 0 });
  const { hardState, entries } = contents;
  const index = entries.length + 1;
  const request = { header: { ID: 1n }, put: putRequest("writer", name) };
  const data = InternalRaftRequest.encode(InternalRaftRequest.fromPartial(request)).finish();
  await writer.save({ ...hardState, commit: isCommitted ? index : index - 1 }, [
    { type: EntryType.normal, term: hardState.term, index, data },
  ]);
  await writer.close();
}

before(async () => {
  const server = await Walnut.start({
    dataDir: join(directory, "common"),
    member: { segmentBytes: 64 * 1024 },
  });
  const endpoints = `--endpoints=${server.clientUrls[0]!}`;
  await walnut(`put writer common ${endpoints}`);
  // Beside a second voter, an entry is not committed as soon as it is logged.
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const added = await walnut(`member add b --peer-urls=${peerUrl} ${endpoints}`);
  await server.stop();
  assert.equal(added.code, 0, added.stderr);

  await copyWithPut("deposed", false);
  await copyWithPut("successor", true);
  await copyWithPut("corrupt", true);
});

after(async () => {
  await runner.close();
  rmSync(directory, { recursive: true });
});

test("diff tells a former leader's failed write from corruption", async () => {
  assert.match((await walnut("diff deposed successor")).stdout, /no sign of corruption.* of a /);
  assert.match((await walnut("diff successor deposed --json")).stdout, /"uncommitted":"b"/);

  const { stdout } = await walnut("diff corrupt successor");
  assert.match(stdout, /diverge at revision 3/);
  assert.doesNotMatch(stdout, /no sign of corruption/);
});

test("recover names the revision that leaves out a former leader's failed write", async () => {
  const { stdout } = await walnut("recover deposed --to end -o end.db");
  assert.match(stdout, /includes 1 entry after revision 2, whose commit/);
  assert.equal((await walnut("recover deposed --to rev:2 -o committed.db")).code, 0);
  assert.match((await walnut("export committed.db")).stdout, /common/);
});
