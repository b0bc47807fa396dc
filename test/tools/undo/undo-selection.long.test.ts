/** The flags of `walnut undo` that select some requests of a range, or one key. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { selectionOf } from "../../../src/tools/undo/command/selection-flags.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { runWalnut } from "../../support/recovered.ts";

test("the command that a plan prints keeps its exceptions and its key, and a server selects one key, too", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-undo-"));
  const dataDir = join(folder, "data");
  const server = await Walnut.start({ dataDir });
  t.after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  for (const value of ["old", "new"]) {
    for (const key of ["a", "a1", "b"]) await server.client.put(key, value);
  }
  const range = ["--from=rev:5", "--to=rev:7"];
  const keysOf = (plan: string): string[] =>
    Array.from(plan.matchAll(/^overwritten +(\S+)/gm), ([, key]) => key!);

  const excepted = await runWalnut("undo", dataDir, ...range, "--except=rev:6");
  assert.deepEqual(keysOf(excepted.stdout), ["a", "b"], excepted.stderr);
  assert.match(excepted.stdout, / --except rev:6 /);
  const single = await runWalnut("undo", dataDir, ...range, "--only-key-hex=61");
  assert.deepEqual(keysOf(single.stdout), ["a"], single.stderr);
  assert.match(single.stdout, / --only-key-hex 61 /);

  const url = server.clientUrls[0]!;
  const fromSnapshot = await runWalnut("undo", url, ...range, "--except=rev:6");
  assert.deepEqual(keysOf(fromSnapshot.stdout), ["a", "b"], fromSnapshot.stderr);
  const written = await runWalnut("undo", url, ...range, "--only-key=a", `--endpoints=${url}`);
  assert.match(written.stdout, /^1 key restored/m, written.stderr);
  assert.deepEqual([await server.client.get("a"), await server.client.get("a1")], ["old", "new"]);
});

test("a selection that could mean something else is rejected", () => {
  const reject = (detail: string): never => assert.fail(detail);
  const revision = { kind: "revision", revision: 5 } as const;
  for (const [flags, error] of [
    [{ except: "6" }, /both name revisions/],
    [{ except: "rev:6,x" }, /such as rev:14,20-23/],
    [{ except: "" }, /such as rev:14,20-23/],
    [{ except: "rev:9-7" }, /ascending order/],
    [{ except: "rev:6-8,8" }, /ascending order/],
    [{ onlyKey: "" }, /is empty/],
    [{ onlyUser: "" }, /is empty/],
    [{ onlyKeyHex: "6" }, /two hexadecimal digits/],
    [{ onlyKey: "a", prefix: "a" }, /only one of/],
  ] as const) {
    assert.throws(() => selectionOf(flags, revision, reject), error);
  }
  assert.throws(() => selectionOf({ except: "6" }, undefined, reject), /give --from and --to/);
});
