/** `node dist/test/released/record.js COMMIT` builds that commit in a temporary folder, and writes its record (CONTRIBUTING.md). */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT } from "../support/binaries.js";
import { TestServers } from "../support/servers.js";
import { run } from "../support/tools.js";
import { Build, mustRun } from "./build.js";
import { examine } from "./examine.js";
import { Interface, recordedReleases, RECORDS } from "./interface.js";

const [given = "", ...more] = process.argv.slice(2);
const { code, stdout } = await run("git", ["rev-parse", "--verify", `${given}^{commit}`], { cwd: PROJECT });
if (code !== 0 || more.length > 0) {
  console.error("Name one commit or tag of this repository: node dist/test/released/record.js COMMIT");
  process.exit(2);
}
const commit = stdout.slice(0, 8);

await TestServers.with(async (testServers) => {
  const { folder } = testServers;
  const build = await Build.ofCommit(stdout.trim(), folder);

  console.log("Listing its interface, and storing a sample");
  const found = await examine(build, testServers, commit);
  const lines = found.missingIn(Interface.recorded(recordedReleases().filter((other) => other !== commit)));
  const record = join(RECORDS, commit);
  await mustRun(folder, "tar", "-cJf", `${record}.tar.xz`, "--sparse", "--owner=0", "--group=0", commit);
  writeFileSync(`${record}.txt`, lines.map((line) => `${line}\n`).join(""));
  console.log(`Wrote ${record}.tar.xz, and ${record}.txt with ${lines.length} lines that no other record has`);
});
