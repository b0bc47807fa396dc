/**
 * Runs the suite `peers`, which needs real etcd 3.6 and 3.7. No suite of Debian has these versions,
 * so CI leaves the tests out.
 *
 *     npm run test:peers -- DIR [FILE ...]
 *
 * DIR has the directories 3.6 and 3.7, each with etcd, etcdctl and etcdutl. FILE is a part of a
 * file's path, such as `upgrade`.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

const PROGRAMS = ["3.6", "3.7"].flatMap((version) =>
  ["etcd", "etcdctl", "etcdutl"].map((name) => join(version, name)),
);

const [directory = "", ...names] = process.argv.slice(2);
const missing = PROGRAMS.filter((path) => directory === "" || !existsSync(join(directory, path)));
if (missing.length > 0) {
  console.error("usage: npm run test:peers -- DIR [FILE ...]");
  console.error(`DIR must contain ${missing.join(", ")}`);
  process.exit(2);
}

const runner = join(import.meta.dirname, "../test.ts");
const { status } = spawnSync(
  process.execPath,
  [runner, "--suite", "peers", "--fail-on-skip", ...names],
  { env: { ...process.env, WALNUT_PEERS_DIR: resolve(directory) }, stdio: "inherit" },
);
process.exit(status ?? 1);
