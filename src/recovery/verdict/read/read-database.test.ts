import assert from "node:assert/strict";
import { test } from "node:test";
import { DB_PATH, PUTS, slowMachine } from "../../../server/member/test-support/slow-machine.ts";
import { readDatabase } from "./read-database.ts";

test("doctor reads db when every slice is over before its first key", async () => {
  const reading = await readDatabase(await slowMachine(), DB_PATH);
  assert.equal(reading.state === "ok" ? reading.content.revision : reading, PUTS + 1);
});
