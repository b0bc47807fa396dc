import assert from "node:assert/strict";
import { test } from "node:test";
import { isHostName, lookupOrder, namesInHosts, reverseNameOf } from "./address-names.ts";

test("a hosts file gives an address the names of all its lines, and none of another address", () => {
  const hosts =
    "10.0.0.1 m1 m1.test # old.test\n10.0.0.11 m1 other.test\n10.0.0.1\talias\r\nFD00:0:0::01 six\n";
  assert.deepEqual(namesInHosts(hosts, "10.0.0.1"), ["m1", "m1.test", "alias"]);
  assert.deepEqual(namesInHosts(hosts, "fd00::1"), ["six"]);
  assert.deepEqual(namesInHosts(hosts, "fd00::1%eth0"), []);
});

test("nsswitch.conf decides whether the hosts file and DNS are asked, and in which order", () => {
  assert.deepEqual(lookupOrder(""), ["files", "dns"]);
  assert.deepEqual(lookupOrder("hosts: files"), ["files"]);
  assert.deepEqual(lookupOrder("hosts: dns files"), ["dns", "files"]);
  assert.deepEqual(lookupOrder("hosts: sss files dns"), ["files", "dns"]);
  assert.deepEqual(lookupOrder("hosts: files resolve [!UNAVAIL=return] myhostname"), [
    "files",
    "dns",
  ]);
});

test("the PTR records of an address are under its digits in reverse order", () => {
  assert.equal(reverseNameOf("10.9.0.1"), "1.0.9.10.in-addr.arpa");
  assert.equal(reverseNameOf("fd00::1a"), `a.1.${"0.".repeat(28)}d.f.ip6.arpa`);
  assert.equal(reverseNameOf("::1"), `1.${"0.".repeat(31)}ip6.arpa`);
});

test("only valid host names count", () => {
  const valid = ["m1", "M-1._x.corp.test", "m1.corp.test."];
  const invalid = [
    "",
    ".corp.test",
    "*.corp.test",
    String.raw`a\.corp.test`,
    "-a.corp.test",
    "a b.corp.test",
  ];
  assert.deepEqual([...valid, ...invalid].filter(isHostName), valid);
});
