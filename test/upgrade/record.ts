/**
 * `node test/upgrade/record.ts COMMIT` builds that commit in a temporary folder, and writes its
 * records (CONTRIBUTING.md).
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { Build, mustRun } from "./build.ts";
import { LAST_MANUAL, manualRecordOf, RECORDS } from "./records.ts";
import { storeSample } from "./sample.ts";

const [given = "", ...more] = process.argv.slice(2);
const { code, stdout } = await run("git", ["rev-parse", "--verify", `${given}^{commit}`], {
  cwd: PROJECT,
});
if (code !== 0 || more.length > 0) {
  console.error("Name one commit or tag of this repository: node test/upgrade/record.ts COMMIT");
  process.exit(2);
}
const commit = stdout.slice(0, 8);

await TestServers.with(async (testServers) => {
  const { folder } = testServers;
  const build = await Build.ofCommit(stdout.trim(), folder);

  console.log("Storing a sample");
  await storeSample(build, testServers, join(folder, commit));
  const sample = join(RECORDS, `${commit}.tar.xz`);
  await mustRun(folder, "tar", "-cJf", sample, "--sparse", "--owner=0", "--group=0", commit);
  writeFileSync(LAST_MANUAL, `${JSON.stringify(manualRecordOf(build.root), undefined, 2)}\n`);
  console.log(`Wrote ${sample} and ${LAST_MANUAL}`);
});
