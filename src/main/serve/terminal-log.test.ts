import assert from "node:assert/strict";
import test from "node:test";
import { type Launch, maybeTerminalFormat } from "./terminal-log.ts";

const PERSON: Launch = {
  given: new Map(),
  isTerminal: true,
  isNamedEtcd: false,
  isSupervised: false,
};
const time = new Date(2026, 11, 21, 14, 2, 11).getTime();

test("the log keeps etcd's format wherever a program may read it", () => {
  for (const change of [
    { isTerminal: false },
    { isNamedEtcd: true },
    { isSupervised: true },
    { given: new Map([["log-format", "json"]]) },
    { given: new Map([["log-outputs", "stderr"]]) },
  ]) {
    assert.equal(maybeTerminalFormat({ ...PERSON, ...change }), undefined);
  }
});

test("a line has the local time, the level, the message and the fields", () => {
  const fields = { name: "m1", reason: "two words", urls: ["a"] };
  assert.equal(
    maybeTerminalFormat(PERSON)!({ time, level: "info", message: "autopilot waits", fields }),
    '14:02:11 INFO  autopilot waits  name=m1 reason="two words" urls=["a"]',
  );
});

test("routine steps appear only with --log-level, and warnings always", () => {
  const line = { time, level: "info", message: "a vote", fields: { logger: "raft" } } as const;
  assert.equal(maybeTerminalFormat(PERSON)!(line), undefined);
  assert.equal(maybeTerminalFormat(PERSON)!({ ...line, level: "warn" }), "14:02:11 WARN  a vote");
  const given = new Map([["log-level", "info"]]);
  assert.equal(maybeTerminalFormat({ ...PERSON, given })!(line), "14:02:11 INFO  a vote");
});
