import assert from "node:assert/strict";
import test from "node:test";
import { gatherFlags } from "../../gather-flags.ts";
import { memoryLimitOf } from "./memory-limit.ts";

const bytesOf = async (text: string): Promise<number | undefined> =>
  memoryLimitOf((await gatherFlags(new Map(), { WALNUT_MEMORY_LIMIT: text })).given)?.bytes;

test("a limit is a number of bytes, a size with its unit, or off", async () => {
  for (const text of [
    "1610612736",
    "1536Mi",
    "1536MiB",
    "1.5Gi",
    "1.5GiB",
    "1536M",
    "1.5g",
    " 1.5 GiB",
    "1572864Ki",
  ]) {
    assert.equal(await bytesOf(text), 1.5 * 2 ** 30);
  }
  for (const text of ["2GB", "2000MB"]) assert.equal(await bytesOf(text), 2e9);
  for (const text of ["off", "OFF", "false", "none", "max"]) {
    assert.equal(await bytesOf(text), undefined);
  }
});

test("a forgotten unit and a text that is no size are rejected", async () => {
  for (const text of ["1,5G", "50%", "-1GiB", "on", "9".repeat(30)]) {
    await assert.rejects(bytesOf(text), {
      code: "FLAG_INVALID",
      message: /is not a size: give one such as 512MiB/,
    });
  }
  for (const text of ["0", "512"]) {
    await assert.rejects(bytesOf(text), { message: /is less than 64MiB/ });
  }
});
