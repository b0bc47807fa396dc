/** `walnut doctor`, and a start, where the files are intact but not where the flags say. */
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../../support/binaries.ts";
import { filesBelow, TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";

const ASIDE = ".damaged-20260101T000000Z";

/** What has happened to the directory `d`, and the arguments of `doctor`. */
const CASES: Readonly<Record<string, readonly [string, string]>> = {
  "--wal-dir was added": ["mkdir log", "d --wal-dir log"],
  "--wal-dir was left out": ["mv d/member/wal log", "d"],
  "--wal-dir was left out, and an old log is left": [
    "mv d/member/wal log; cp -a ../old d/member/wal",
    "d",
  ],
  "--wal-dir is mistyped": ["mkdir -p a/b; mv d/member/wal a/b/log", "d --wal-dir a/b/lgo"],
  "--data-dir is mistyped beside the right --wal-dir": [
    "mv d/member/wal log; mkdir e",
    "e --wal-dir log",
  ],
  "the data is one level down": ["mkdir d/data; mv d/member d/data; mkdir d/member", "d"],
  "the data is one level up": ["mkdir d/data", "d/data"],
  "the folder member was left out of a copy": ["mv d/member/* d; rmdir d/member", "d"],
  "the files were moved aside": [`mv d/member d/member${ASIDE}; mkdir -p d/member/snap`, "d"],
  "the files were moved aside with a separate log": [
    `mv d/member/wal log${ASIDE}; mv d/member d/member${ASIDE}`,
    "d --wal-dir log",
  ],
};

function shell(cwd: string, commands: string): Promise<Output> {
  const command = walnut()
    .command.map((word) => `'${word}'`)
    .join(" ");
  return run("sh", ["-ec", `walnut() { ${command} "$@"; }\n${commands}`], { cwd });
}

test("files that lie elsewhere are found, and no loss is offered", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = {
    ...(await testServers.memberConfig()),
    dataDir: join(testServers.folder, "made"),
  };
  const server = await testServers.start(walnut(), memberConfig, { snapshotCount: 5 });
  await shell(testServers.folder, "cp -a --sparse=always made/member/wal old");
  for (let i = 0; i < 20; i++) await server.client.put(`k${i}`, "v");
  await server.stop();
  // After a kill, a missing log is a possible loss.
  await (await testServers.start(walnut(), memberConfig)).kill();
  const after = async (mishap: string): Promise<string> => {
    const folder = mkdtempSync(join(testServers.folder, "case-"));
    assert.equal((await shell(folder, `cp -a --sparse=always ../made d; ${mishap}`)).code, 0);
    return folder;
  };

  for (const [title, [mishap, args]] of Object.entries(CASES)) {
    await t.test(title, async () => {
      const folder = await after(mishap);
      const files = filesBelow(folder);
      const { code, stdout, stderr } = await shell(
        folder,
        `walnut doctor ${args} --fix --accept-loss`,
      );
      assert.equal(code, stdout === "" ? 1 : 3, stdout + stderr);
      assert.doesNotMatch(
        stdout + stderr,
        /loses|accept-loss|Lost|Possibly lost|is lost\.|nor a db/,
      );
      assert.deepEqual(filesBelow(folder), files);
      const commands = stdout === "" ? /`(.*)`/.exec(stderr)![1]! : stdout.split(":\n").at(-1)!;
      assert.match((await shell(folder, commands)).stdout, /revision 21,[^]*Healthy/, commands);
    });
  }

  await t.test(
    "an old copy, the log of another directory and --no-search leave the ways out of a loss",
    async () => {
      for (const [mishap, flag] of [
        ["cp -a d e; rm -r d/member/wal; cp -a ../old log", ""],
        ["mv d/member/wal log", "--no-search"],
      ] as const) {
        const { stdout } = await shell(await after(mishap), `walnut doctor d ${flag}`);
        assert.match(stdout, /If the server has --wal-dir[^]*--fix/);
        assert.ok(stdout.includes(`${flag} --fix`), stdout);
        assert.doesNotMatch(stdout, /nor a db/);
      }
    },
  );

  await t.test("a start names the flag, or the files", async () => {
    const folder = await after("mv d/member/wal log");
    await assert.rejects(
      testServers.start(walnut(), { ...memberConfig, dataDir: join(folder, "d") }),
      /there is no log in .*check --wal-dir/,
    );
    await assert.rejects(
      testServers.start(walnut(), { ...memberConfig, dataDir: join(folder, "d/data") }),
      /DATA_DIR_EMPTY.*\/d\/member has the files of a member/,
    );
  });
});
