/** The bundle's code means the same after `scripts/bundle/direct-calls.ts`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { withDirectCalls } from "../../scripts/bundle/direct-calls.ts";

const exported = (name: string): string =>
  `Object.defineProperty(exports, "${name}", {\n enumerable: true,\n get: function() {\n return ${name};\n }\n});`;

const LIBRARY = `function invariant(holds, text) { if (!holds) throw new Error(typeof text === "string" ? text : text()); }
let count = 0;
function increment() { count++; }
${["invariant", "count", "increment"].map(exported).join("\n")}`;

/** Returns the changed text of a program that uses the library, and a function that runs it. */
function bundle(program: string): { readonly code: string; readonly run: () => object } {
  const source = `const require_library = require("./chunk-library.cjs");\n// Not ASCII: µs → 🌰\n${program}`;
  const files = withDirectCalls(
    new Map([
      ["chunk-library.cjs", LIBRARY],
      ["main.cjs", source],
    ]),
  );
  const load = (path: string): object => {
    const exports = {};
    Reflect.apply(compileFunction(files.get(path.slice(2))!, ["exports", "require"]), undefined, [
      exports,
      load,
    ]);
    return exports;
  };
  const code = files.get("main.cjs")!;
  assert.equal(code.split("\n").length, source.split("\n").length, "lines stay where they are");
  return { code, run: () => load("./main.cjs") };
}

test("a function is imported once, and a variable that changes at each use", () => {
  const { code, run } = bundle(
    "require_library.increment(); exports.count = require_library.count;",
  );
  assert.doesNotMatch(code, /require_library\.increment/);
  assert.deepEqual(run(), { count: 1 });
});

test("an invariant that holds evaluates its condition once, and not its text", () => {
  const { code, run } = bundle(
    "exports.n = 0; require_library.invariant(\n++exports.n > 0,\n() => missing\n);",
  );
  assert.doesNotMatch(code, /=>/);
  assert.deepEqual(run(), { n: 1 });
});

test("a violated invariant throws its text, in each form", () => {
  for (const text of ['"broken"', '() => ("bro" + "ken")', '() => { return "broken"; }']) {
    for (const condition of ["1 ? false : true", "null ?? false", "(true, false)"]) {
      assert.throws(
        bundle(`require_library.invariant(${condition}, ${text});`).run,
        /^Error: broken$/,
      );
    }
  }
});

test("files that load each other are rejected", () => {
  const files = new Map([
    ["a.cjs", 'const require_b = require("./b.cjs");'],
    ["b.cjs", 'const require_a = require("./a.cjs");'],
  ]);
  assert.throws(() => withDirectCalls(files), /a\.cjs, b\.cjs, a\.cjs/);
});
