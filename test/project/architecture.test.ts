/** The rules of `docs/architecture.md`: who may import whom, and what a pure module may not do. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Architecture, isTestCode } from "../../scripts/project/architecture.ts";
import { checkImports, readImports } from "../../scripts/project/check-imports.ts";
import { PROJECT } from "../support/binaries.ts";
import {
  codeOf,
  expectNone,
  findLines,
  readFiles,
  type SourceFile,
} from "../support/source-files.ts";

const architecture = Architecture.read(PROJECT);
const productFiles = readFiles("src/**/*.ts").filter(({ path }) => !isTestCode(path));
const isPure = (path: string): boolean => architecture.moduleOf(path)?.isPure === true;
const pureFiles = productFiles.filter(({ path }) => isPure(path));

test("the table names only modules that exist, and tells which are pure", () => {
  for (const name of architecture.modules.keys()) {
    assert.ok(existsSync(join(PROJECT, "src", name)), name);
  }
  const purePaths = pureFiles.map(({ path }) => path);
  for (const file of [
    "base/errors.ts",
    "base/proto/raft.ts",
    "raft/exports.ts",
    "server/member/member.ts",
  ]) {
    assert.ok(purePaths.includes(`src/${file}`), file);
  }
  assert.ok(!isPure("src/base/platform/node/disk.ts"));
});

test("imports have no cycles, and follow the diagram and the table", () => {
  const graph = readImports(PROJECT);
  assert.ok(graph.get("src/storage/wal/exports.ts")!.includes("src/storage/wal/errors.ts"));
  expectNone(checkImports(architecture, graph), "docs/architecture.md does not allow this");
});

test("the check finds each kind of forbidden import", () => {
  const problemsOf = (imports: Record<string, string[]>): string =>
    checkImports(architecture, new Map(Object.entries(imports))).join("\n");

  assert.match(problemsOf({ "src/raft/a.ts": ["src/storage/wal/b.ts"] }), /no such arrow/);
  // The module `host` builds on raft through `server/member`, but its area has no arrow to raft.
  assert.match(problemsOf({ "src/host/a.ts": ["src/raft/b.ts"] }), /no such arrow/);
  assert.match(problemsOf({ "src/testing/a.ts": ["src/cli/io/b.ts"] }), /no such arrow/);
  assert.match(problemsOf({ "src/cli/io/a.ts": ["src/tools/top/b.ts"] }), /no such arrow/);
  assert.match(problemsOf({ "src/tools/top/a.ts": ["src/cli/print/b.ts"] }), /does not build on/);
  assert.match(problemsOf({ "src/tools/wal/a.ts": ["src/tools/undo/b.ts"] }), /does not build on/);
  assert.match(
    problemsOf({ "src/storage/wal/a.ts": ["src/storage/bolt/b.ts"] }),
    /does not build on/,
  );
  assert.match(
    problemsOf({ "src/raft/a.ts": ["src/base/platform/node/b.ts"] }),
    /does not build on/,
  );
  assert.match(
    problemsOf({ "src/raft/a.ts": ["src/raft/test-support/b.ts"] }),
    /no part of the product/,
  );
  assert.match(problemsOf({ "src/raft/a.ts": ["sim/clock.ts"] }), /no part of the product/);
  assert.match(problemsOf({ "src/storage/new/a.ts": [] }), /belongs to no module/);
  assert.match(problemsOf({ "sim/a.ts": ["sim/b.ts"], "sim/b.ts": ["sim/a.ts"] }), /cycle/);
});

const CLOCK =
  /\b(Date\.now|Date\(\)|performance\.|set(Timeout|Interval|Immediate)|queueMicrotask|AbortSignal\.timeout)/;
const RANDOMNESS = /\b(Math\.random|crypto\.)/;
const PROCESS_OR_IO =
  /(?<![.#\w])((process|globalThis|global|console)\.\w|(?<=(await|void|return|=|=>) )fetch\(|new (WebSocket|Worker|MessageChannel)\b)/;

test("pure modules use no clock, no randomness, no process and no I/O", () => {
  const isImpure = (line: string): boolean =>
    [CLOCK, RANDOMNESS, PROCESS_OR_IO].some((pattern) => pattern.test(codeOf(line)));
  assert.ok(isImpure("const now = Date.now();"));
  expectNone(
    findLines(pureFiles, isImpure),
    "pass one of the interfaces of platform/ to the constructor, so that tests can control it",
  );
});

/** These functions only compute, although the rest of their modules does I/O or starts threads. */
const COMPUTING_IMPORTS = [
  'import { inflateRawSync } from "node:zlib";',
  'import { markAsUntransferable } from "node:worker_threads";',
];

test("pure modules import none of Node's modules that can do I/O", () => {
  const nodeImport = /(\bfrom |import\()"node:(?!(buffer|util|path\/posix)")/;
  expectNone(
    findLines(pureFiles, (line) => nodeImport.test(line) && !COMPUTING_IMPORTS.includes(line)),
    "use one of the interfaces of platform/, which platform/node/ implements",
  );
});

/** The command runs in a process of its own, and the client follows its program's time. */
const USES_GLOBAL_TIME = new RegExp(
  "^src/(main|cli|config|client(?!/etcd3/)|net/channel|tools/(\\w+/command|archive|autopilot|certificates|db|recover|wal))/",
);

/**
 * `etcd3/options.ts` reads the clock with which its caller has computed a deadline.
 * `program-timer.ts` lets fake timers renew leases. The two others capture the real timers.
 */
const READS_GLOBAL_TIME = /\/(etcd3\/options|program-timer|real-time|next-tick)\.ts$/;

test("real time comes from platform/node/real-time.ts, because tests replace the global timers", () => {
  const globalClock =
    /\b(Date\.now|new Date\(\)|performance\.(now|timeOrigin)|process\.(nextTick|hrtime))\b/;
  const timerCall = /(?<!\.)\b(setTimeout|setInterval|setImmediate|queueMicrotask)\(/;
  const importsRealTimer = ({ lines }: SourceFile, name: string): boolean =>
    /import \{([^}]*)\} from "[^"]*real-time\.ts"/.exec(lines.join(" "))?.[1]?.includes(name) ===
    true;

  const libraryFiles = productFiles.filter(
    ({ path }) => !isPure(path) && !USES_GLOBAL_TIME.test(path) && !READS_GLOBAL_TIME.test(path),
  );
  const found = findLines(libraryFiles, (line, file) => {
    const timer = timerCall.exec(codeOf(line))?.[1];
    if (timer !== undefined && !importsRealTimer(file, timer)) return true;
    return globalClock.test(codeOf(line)) || line.includes('"node:timers');
  });
  expectNone(found, "pass a Clock, or import the timer from platform/node/real-time.ts");
});
