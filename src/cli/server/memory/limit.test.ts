import assert from "node:assert/strict";
import test from "node:test";
import { gatherFlags } from "../gather-flags.js";
import { memoryLimitOf } from "./limit.js";

const bytesOf = async (text: string): Promise<number | undefined> =>
  memoryLimitOf((await gatherFlags(new Map(), { WALNUT_MEMORY_LIMIT: text })).given)?.bytes;

test("a limit is a number of bytes, a size with its unit, or off", async () => {
  for (const text of ["1610612736", "1536Mi", "1536MiB", "1.5Gi", "1.5GiB"])
    assert.equal(await bytesOf(text), 1.5 * 2 ** 30);
  for (const text of ["2GB", "2000MB"]) assert.equal(await bytesOf(text), 2e9);
  assert.equal(await bytesOf("off"), undefined);
});

test("an ambiguous or forgotten unit is rejected", async () => {
  for (const text of ["512M", "1g", "-1GiB", "1 GiB", "max", "9".repeat(30)])
    await assert.rejects(bytesOf(text), { code: "FLAG_INVALID", message: /is not a size: give one such as 512MiB/ });
  for (const text of ["0", "512"]) await assert.rejects(bytesOf(text), { message: /is less than 64MiB/ });
});
