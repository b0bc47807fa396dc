/** A data directory that a release wrote opens whole. `released/README.md` says how the directories were made. */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnutAs } from "../peers/programs.js";
import { PROJECT, skipReason } from "../support/binaries.js";
import { TestServers } from "../support/servers.js";
import { skipWithout } from "../support/tools.js";
import { versionsOf } from "../support/versions.js";
import { line, runInProcess } from "./command-lines.js";
import { figuresOf, serveInTurn, unpack, type Figures } from "./stored-directories.js";

/** By commit, what its server reported before it was killed. */
const RELEASES: Readonly<Record<string, Figures>> = {
  "0fd4ff8": { revision: 134, keys: 131, hash: 3207620774, lease: 0x694da2b0b1086b85n },
};

const skip = skipReason() || skipWithout("xz", "xz-utils");

for (const [commit, expected] of Object.entries(RELEASES)) {
  test(`a directory of release ${commit} is served whole as 3.5, then by etcd 3.5`, { skip }, async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig("sample");
    renameSync(await unpack(testServers, join(PROJECT, "test", "compat", "released"), commit), memberConfig.dataDir);

    const server = await testServers.start(walnutAs(undefined), memberConfig);
    assert.deepEqual(await figuresOf(server), expected);
    assert.equal((await runInProcess(line(`user list --endpoints ${server.address}`))).stdout, "ann\n");
    assert.equal((await versionsOf(server)).etcdcluster, "3.5.0");
    await server.stop();

    await serveInTurn(t, testServers, memberConfig, expected);
  });
}
