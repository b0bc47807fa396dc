/** The systemd unit of the Debian package, and that of the manual. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";

for (const path of ["packaging/debian/files/etcd.service", "docs/operate/production.md"]) {
  test(`the unit in ${path} has a priority that cannot prevent its start`, () => {
    const unit = /^\[Service]$[^]*?^\[Install]$/m.exec(
      readFileSync(join(PROJECT, path), "utf8"),
    )![0];
    assert.match(unit, /^CPUWeight=1000$/m);
    // systemd applies these in the new process, and may fail the start if it lacks the privilege.
    assert.doesNotMatch(unit, /^(Nice|CPUSchedulingP\w+)=/m);
  });
}
