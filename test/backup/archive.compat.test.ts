/**
 * `walnut archive` beside real etcd: nothing is missing after both were killed, and the archive can
 * be verified.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import test from "node:test";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { archiveUnderLoad } from "../campaigns/cluster/archive.ts";

test(
  "the archive has every acknowledged put after a kill of the archiver and one of etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = ["--copy-interval", "100ms", "--snapshot-interval", "500ms"];
    const options = { binary: reference(), puts: 1000, kills: 1, flags };
    const report = await archiveUnderLoad(testServers, options, () => undefined);
    assert.ok(report.acknowledged >= 1000);

    const run = (...args: string[]): { status: number | null; stdout: string; stderr: string } => {
      const [command, ...first] = walnut().command;
      return spawnSync(command!, [...first, ...args], { encoding: "utf8" });
    };
    const verified = run("archive", "verify", report.archive);
    assert.equal(verified.status, 0, verified.stdout + verified.stderr);
    assert.match(verified.stdout, /Can be recovered[^]*Recovered as a test/);
    const output = join(testServers.folder, "recovered-500.db");
    const recovered = run("recover", report.archive, "--to", "rev:500", "--output", output);
    assert.equal(recovered.status, 0, recovered.stderr);
    assert.match(recovered.stdout, /the database at revision 500\n/);
  },
);
