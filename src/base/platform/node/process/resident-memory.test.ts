import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

test("while no file descriptor is free, the resident memory is the last known one", () => {
  const script = `
    import { openSync } from "node:fs";
    import { residentBytes } from ${JSON.stringify(new URL("resident-memory.ts", import.meta.url).href)};
    const before = residentBytes();
    try { for (;;) openSync("/dev/null"); } catch {}
    process.exit(before > 0 && residentBytes() === before ? 0 : 7);`;
  const command = `ulimit -n 128; exec "$0" --input-type=module -e "$1"`;
  const { status, stderr } = spawnSync("sh", ["-c", command, process.execPath, script], {
    encoding: "utf8",
  });
  assert.deepEqual([status, stderr], [0, ""]);
});
