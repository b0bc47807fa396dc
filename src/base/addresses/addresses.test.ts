import assert from "node:assert/strict";
import { test } from "node:test";
import { listeningHost, remoteText, isLoopback } from "./addresses.ts";

test("a client of a dual-stack socket is shown with its IPv4 address, or its IPv6 address in brackets", () => {
  const of = (remoteAddress?: string): string => remoteText({ remoteAddress, remotePort: 5 });
  assert.deepEqual(
    [of("::ffff:10.0.0.1"), of("10.0.0.1"), of("fd00::1")],
    ["10.0.0.1:5", "10.0.0.1:5", "[fd00::1]:5"],
  );
  assert.equal(remoteText({}), ":0");
});

test("0.0.0.0 and :: mean all addresses, localhost is IPv4", () => {
  for (const host of ["0.0.0.0", "::", "0:0:0:0:0:0:0:0"]) {
    assert.equal(listeningHost(host), undefined, host);
  }
  assert.deepEqual(["localhost", "::1", "10.0.0.1"].map(listeningHost), [
    "127.0.0.1",
    "::1",
    "10.0.0.1",
  ]);
});

test("each spelling of a loopback address is loopback, and a name that only begins like one is not", () => {
  for (const host of ["LocalHost", "127.0.0.9", "::1", "0:0:0:0:0:0:0:1", "::ffff:127.0.0.1"]) {
    assert.equal(isLoopback(host), true, host);
  }
  for (const host of ["127.example.com", "10.0.0.1", "::", "localhost.example.com"]) {
    assert.equal(isLoopback(host), false, host);
  }
});
