/**
 * The comparisons of other test files, with etcd 3.6 and 3.7 as the reference and Walnut as that
 * version. Each file runs in a process of its own, which finds these programs in the place of
 * 3.5.30. `WALNUT_REQUESTS` sets the size of the random runs.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import test from "node:test";
import type { EtcdVersion } from "../../../src/base/versions/server.ts";
import { etcd } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { realEtcd } from "../cluster/programs.ts";

/**
 * By file, parts of the titles of its tests that are left out: those about 3.5 alone, and slow ones
 * whose subject is the same in all versions.
 */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  "server/api/differential.core": ["which terminates etcd"],
  "server/api/watch.core": ["at the interval of the flag"],
  "server/api/auth.core": [
    "a simple token expires",
    "moves from etcd to Walnut",
    "any range is permitted",
    "does not start with",
  ],
  "server/api/gateway.core": ["unlike in etcd"],
  "cli/lock-command.compat": [
    "a killed command loses",
    "unreachable for longer",
    "survives a restart",
  ],
  "cli/check-command.compat": [],
  "server/api/metrics.compat": ["members of a cluster"],
  "server/api/maintenance.compat": [
    "downgrade",
    "compacted automatically",
    "--auto-compaction-mode",
  ],
};

/** Adds a test for each file. */
export function compareWith(version: EtcdVersion): void {
  for (const [file, leftOut] of Object.entries(LEFT_OUT)) {
    test(`${file} passes with etcd ${version}`, async (t) => {
      const environment = environmentFor(version, TestServers.for(t).folder);
      // A test also runs if the name of its parent matches.
      const pattern = `--test-name-pattern=^(?!${["<root>", ...leftOut.map((part) => `.*${part}`)].join("|")})`;
      const path = join(import.meta.dirname, "../..", `${file}.test.ts`);
      const child = spawn(process.execPath, [pattern, "--test-reporter=tap", path], {
        env: environment,
        signal: t.signal,
        stdio: ["ignore", "pipe", "inherit"],
      });
      const [report] = await Promise.all([text(child.stdout), once(child, "exit")]);
      assert.equal(child.exitCode, 0, report);
      const passed = Number(/^# pass (\d+)$/m.exec(report)?.[1]);
      assert.ok(passed > 0, report);
      t.diagnostic(`${file} with ${version}: ${passed} passed`);
    });
  }
}

/** Makes a folder like that of `scripts/install-etcd.sh`, with another version as the newest. */
function environmentFor(version: EtcdVersion, folder: string): NodeJS.ProcessEnv {
  for (const [suite, release] of Object.entries({
    trixie: etcd("3.5.16"),
    sid: realEtcd(version),
  })) {
    mkdirSync(join(folder, suite, "usr"), { recursive: true });
    symlinkSync(dirname(release.etcdctl), join(folder, suite, "usr", "bin"));
  }
  // With NODE_TEST_CONTEXT, the process would report to a test runner and not in TAP.
  const { NODE_TEST_CONTEXT: _, ...inherited } = process.env;
  return { WALNUT_REQUESTS: "600", ...inherited, WALNUT_ETCD_DIR: folder, WALNUT_EMULATE: version };
}
