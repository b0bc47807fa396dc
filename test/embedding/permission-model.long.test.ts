/** Node's permission model denies every sync, so a member cannot run under it. */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const PERMISSIONS = [
  "--allow-fs-read=*",
  "--allow-fs-write=*",
  "--allow-net",
  "--allow-worker",
  "--allow-addons",
];
const PROGRAM = `require(process.argv[1]).Walnut.start({ dataDir: process.argv[2] }).then(
  (member) => member.stop(),
  (error) => console.log(error.message),
);`;

test("a member under node --permission names that flag, and does not blame the disk", async (t) => {
  const paths = [join(PROJECT, "dist/package/index.cjs"), join(TestServers.for(t).folder, "data")];
  const { stdout } = await run(process.execPath, [
    "--permission",
    ...PERMISSIONS,
    "-e",
    PROGRAM,
    ...paths,
  ]);
  assert.match(stdout, /run Node without --permission/);
  assert.doesNotMatch(stdout, /dmesg/);
});
