import assert from "node:assert/strict";
import test from "node:test";
import { missingFlags, type ProcessStart } from "./restart.ts";

const flagsOf = (line: string, more: Partial<ProcessStart> = {}): string =>
  missingFlags({
    args: line.split(" ").filter(Boolean),
    execArgv: [],
    nodeOptions: "",
    ...more,
  }).join(" ");

test("a server and the commands that read much get their sizes of the heap", () => {
  for (const line of ["", "--name get"]) assert.equal(flagsOf(line), "--max-semi-space-size=8");
  for (const line of ["wal verify x", "snapshot status x", "watch a", "get a --prefix -w json"]) {
    assert.equal(flagsOf(line), "--max-semi-space-size=8");
  }
});

test("Node is not restarted for a small command, a second time, under a debugger, or with bytes that it would change", () => {
  for (const line of [
    "put a b",
    "get a",
    "--version",
    "--endpoints=localhost:2379 get a",
    "log \ufffd",
  ]) {
    assert.equal(flagsOf(line), "");
  }
  assert.equal(flagsOf("", { execArgv: ["--max-semi-space-size=16"] }), "");
  assert.equal(flagsOf("", { nodeOptions: "--inspect-brk" }), "");
});
