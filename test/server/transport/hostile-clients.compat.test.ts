/** Hostile clients of a member: each scenario with a small number of requests. */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { runHostileClients } from "../../campaigns/hostile/hostile-clients.ts";

test(
  "hostile clients leave a member's keys, memory and descriptors unchanged, and normal clients are served",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const lines: string[] = [];
    await runHostileClients({ binary: underTest(), seed, scale: 0.02, only: "" }, (text) =>
      lines.push(text),
    );
    for (const line of lines) t.diagnostic(`seed ${seed}: ${line}`);
    assert.ok(lines.length > 0);
  },
);
