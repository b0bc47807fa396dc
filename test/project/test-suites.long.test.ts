/** Every test file has one command, and these commands say what they miss. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { findTestFiles } from "../../scripts/test/suites.ts";
import { PROJECT } from "../support/binaries.ts";
import { type Output, run } from "../support/tools.ts";

/** What the runner reads or loads from the project, beside its own files. */
const RUNNER_INPUTS = {
  "package.json": '{ "type": "module" }',
  "docs/architecture.md": "| `module/` | yes | | a module |",
  "test/support/property-seed.ts": "",
  "test/support/runtime.ts": "export const testedNode = () => process.execPath;",
};

/** A project with the scripts and these files. Returns a function that runs `scripts/test.ts` there. */
function project(
  t: TestContext,
  files: Record<string, string>,
): (...args: string[]) => Promise<Output> {
  const root = mkdtempSync(join(tmpdir(), "walnut-suites-"));
  t.after(() => rmSync(root, { recursive: true }));
  cpSync(join(PROJECT, "scripts"), join(root, "scripts"), { recursive: true });
  for (const [path, text] of Object.entries({ ...RUNNER_INPUTS, ...files })) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const env = { PATH: root, WALNUT_ETCD_DIR: join(root, "etcd") };
  return (...args) => run(process.execPath, [join(root, "scripts/test.ts"), ...args], { env });
}

test("each source file of tests is listed once, in the suite that its name gives", async (t) => {
  const runner = project(t, {
    "src/unit.test.ts": "",
    "test/cli/compared.compat.test.ts": "",
    "test/cli/plain.long.test.ts": "",
    "test/server/three.cluster.test.ts": "",
    "test/storage/kill.core.test.ts": "",
    "test/storage/newer.peers.test.ts": "",
  });
  const { stdout } = await runner("--list");
  assert.deepEqual(stdout.trim().replace(/ {2,}/g, ": ").split("\n"), [
    "npm test: src/unit.test.ts",
    "npm run test:only -- --suite compat: test/cli/compared.compat.test.ts",
    "npm run test:only -- --suite long: test/cli/plain.long.test.ts",
    "npm run test:cluster: test/server/three.cluster.test.ts",
    "npm run test:only -- --suite core: test/storage/kill.core.test.ts",
    "npm run test:peers -- DIR: test/storage/newer.peers.test.ts",
  ]);
});

test("a name with an unknown suite is an error", async (t) => {
  const { code, stderr } = await project(t, { "src/a.compact.test.ts": "" })("--list");
  assert.equal(code, 1);
  assert.match(stderr, /src\/a\.compact\.test\.ts: replace 'compact'/);
});

test("a file that needs another program, or a process of its own, is named so", () => {
  for (const { path, suite, module } of findTestFiles(PROJECT)) {
    const text = readFileSync(join(PROJECT, path), "utf8");
    if (suite === "basic" || suite === "long") {
      assert.ok(
        !/\bskip(?:Reason|Without\w*)\(/.test(text),
        `rename ${path} to NAME.compat.test.ts`,
      );
    }
    const usesProcess = /\/proc\/self\b|\bglobalThis\b|\bprocess\.(?:chdir|memoryUsage)\b/.test(
      text,
    );
    assert.ok(module === undefined || !usesProcess, `rename ${path} to NAME.alone.test.ts`);
  }
});

test("a source file selects its test, and a filter that matches no source is an error", async (t) => {
  const runner = project(t, {
    "src/a.alone.test.ts": "",
    "src/ab.test.ts": "",
  });
  assert.match(
    (await runner("--list", "src/a.ts")).stdout,
    /^npm test +src\/a\.alone\.test\.ts\n$/,
  );
  assert.match(
    (await runner("--list", "--except", "alone")).stdout,
    /^npm test +src\/ab\.test\.ts\n$/,
  );
  const { code, stderr } = await runner("src/a", "deleted");
  assert.equal(code, 1);
  assert.match(stderr, /^no test file here matches 'deleted'/);
});

test("a command whose programs are missing runs no test, and says how to install them", async (t) => {
  const runner = project(t, { "test/compared.compat.test.ts": "" });
  const { code, stdout, stderr } = await runner("--suite", "compat");
  assert.deepEqual({ code, stdout }, { code: 1, stdout: "" });
  assert.match(
    stderr,
    /^'npm run test:only -- --suite compat' needs .*\n +scripts\/install\/seaweedfs\.sh\n +scripts\/install-etcd\.sh .* trixie sid bookworm\n +apt-get install .*strace.*\n$/,
  );
});

/** Returns a test file below `src/` for each body. */
function testFilesOf(bodies: Record<string, string>): Record<string, string> {
  const files = Object.entries(bodies).map(([name, body]): [string, string] => [
    `src/${name}.test.ts`,
    `import { after, test } from "node:test";\n${body}`,
  ]);
  return Object.fromEntries(files);
}

test("the files of a module share a process, each with its own hooks, unless one is named to run alone", async (t) => {
  const note = (text: string): string => `() => void (process.notes += " ${text}")`;
  const expect = (notes: string): string =>
    `() => { if (String(process.notes) !== "${notes}") throw process.notes; }`;
  const runner = project(
    t,
    testFilesOf({
      "module/a": `after(${note("after")}); test("a", ${note("a")});`,
      "module/b": `test("b", ${expect("undefined a after")});`,
      "module/c.alone": `test("c", ${expect("undefined")});`,
    }),
  );
  const { code, stdout } = await runner();
  assert.deepEqual([code, stdout.split("\n").at(-2)], [0, "3 passed, 0 failed, 0 skipped"], stdout);
});

test("a failed test, a file that cannot be loaded, a failed hook and an early exit each fail the run", async (t) => {
  const fails = '() => { throw new Error("the reason"); }';
  for (const [body, totals] of Object.entries({
    [`test("a", ${fails});`]: /^1 passed, 1 failed/m,
    [`(${fails})();`]: /^1 passed, 1 failed/m,
    [`after(${fails}); test("a");`]: /^\d passed, 1 failed/m,
    'console.error("the reason"); process.exit(0);': /^0 passed, 1 failed/m,
  })) {
    const { code, stdout } = await project(
      t,
      testFilesOf({ "module/a": body, "module/b": 'test("b");' }),
    )();
    assert.equal(code, 1, body);
    assert.match(stdout, totals);
    assert.match(stdout, /the reason/);
  }
});

test("a run of several processes prints progress, skipped tests and the output of failures, but no test that passed", async (t) => {
  const runner = project(
    t,
    testFilesOf({
      a: 'console.log("chatter"); test("passes"); test("left out", { skip: "the reason" });',
      b: 'console.log("a clue"); test("passes too"); test("breaks", () => { throw new Error("the cause"); });',
    }),
  );
  const { stdout } = await runner();
  for (const part of [
    /^2 of 2 files .* 1 tests failed$/m,
    /left out.*the reason/,
    /a clue/,
    /breaks[^]*the cause/,
  ]) {
    assert.match(stdout, part);
  }
  assert.doesNotMatch(stdout, /✔|chatter/);
  assert.match((await runner("--verbose")).stdout, /✔ passes too/);
});
