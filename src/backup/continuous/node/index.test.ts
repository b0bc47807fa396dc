import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { nodePlatform } from "../../../base/platform/node/index.js";
import { mebibytes } from "../../../base/units.js";
import { openWriterDependencies } from "./index.js";

test("rehearsals keep a large index in a file, and do not add a mapping each", async () => {
  const path = join(tmpdir(), `walnut-index-${process.pid}`);
  const settings = { url: pathToFileURL(path).href, recipients: ["none"] };
  const d = await openWriterDependencies(settings, nodePlatform({ log: { level: "warn" } }));
  for (let rehearsal = 0; rehearsal < 3; rehearsal++) {
    const memory = d.openFileMemory!(path);
    const bytes = new Uint8Array(memory.allocate(mebibytes(32)));
    assert.equal(bytes[0], 0);
    bytes[0] = 1;
    memory.close();
  }
  d.store.close();
  const mappings = readFileSync("/proc/self/maps", "utf8").split("\n");
  assert.equal(mappings.filter((line) => line.includes(path)).length, 1);
});
