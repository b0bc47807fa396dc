/** The bundle's code means the same after `scripts/bundle/lazy-modules.ts`, and loads less. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { withLazyModules } from "../../scripts/bundle/lazy-modules.ts";
import { PROJECT } from "../support/binaries.ts";

const BUNDLE = join(PROJECT, "dist/package");

/**
 * Runs the changed file, whose function `use` is returned. Each module that it loads has the
 * exports `name` and `Thing`.
 */
function load(source: string): { readonly loaded: string[]; readonly use: () => unknown } {
  const code = withLazyModules(source);
  assert.equal(code.split("\n").length, source.split("\n").length, "lines stay where they are");
  const loaded: string[] = [];
  const require = (name: string): object => {
    loaded.push(name);
    return { name, Thing: Map };
  };
  const runtime = { __toESM: (module: object, mode: number) => ({ default: module, mode }) };
  const file = compileFunction(`${code}\nreturn use;`, [
    "require",
    "require_ws",
    "require_runtime",
  ]);
  return {
    loaded,
    use: Reflect.apply(file, undefined, [require, () => require("ws"), runtime]) as () => unknown,
  };
}

test("a package and a large module of Node are loaded once, at their first use; a small one at the start", () => {
  const { loaded, use } = load(`let node_path = require("node:path");
let node_tls = require("node:tls");
var import_ws = require_ws();
const use = () => [node_path.name, node_tls.name, import_ws.name];`);
  assert.deepEqual(loaded, ["node:path"]);
  assert.deepEqual(use(), ["node:path", "node:tls", "ws"]);
  use();
  assert.deepEqual(loaded, ["node:path", "node:tls", "ws"]);
});

test("the copy of a module's exports is made at the first use, too", () => {
  const { loaded, use } = load(`let crypto$1 = require("crypto");
crypto$1 = require_runtime.__toESM(crypto$1, 1);
const use = () => [crypto$1.default.name, crypto$1.mode];`);
  assert.deepEqual(loaded, []);
  assert.deepEqual(use(), ["crypto", 1]);
});

test("a module of a package that no variable holds is not loaded", () => {
  assert.deepEqual(load("require_ws();\nconst use = () => {};").loaded, []);
});

test("each use of the variable is changed, and no text or property with its name", () => {
  const { use } = load(`// Not ASCII: µs → 🌰
function use() {
  const short = { import_ws };
  const keys = { import_ws: 1, [import_ws.name]: 2 };
  return [new import_ws.Thing().size, short.import_ws.name, { ...import_ws }.name, keys, \`an import_ws of \${import_ws.name}\`];
}
var import_ws = require_ws();`);
  assert.deepEqual(use(), [0, "ws", "ws", { import_ws: 1, ws: 2 }, "an import_ws of ws"]);
});

// The steps recognize the bundler's output by its form, which a new version may change.
test("loading the built package loads none of Node's large modules", () => {
  const program = `const before = new Set(process.moduleLoadList);
require(process.argv[1]);
console.log(process.moduleLoadList.filter((name) => !before.has(name)).join("\\n"));`;
  const env = { ...process.env, NODE_OPTIONS: "" };
  const loaded = execFileSync(process.execPath, ["-e", program, join(BUNDLE, "index.cjs")], {
    encoding: "utf8",
    env,
  });
  assert.match(loaded, /^NativeModule net$/m);
  assert.doesNotMatch(loaded, /^NativeModule (crypto|https?|tls|zlib)$/m);
});
