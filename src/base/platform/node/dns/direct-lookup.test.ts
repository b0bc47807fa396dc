import assert from "node:assert/strict";
import { test } from "node:test";
import { addressesInHosts, usesHostsThenDns } from "./direct-lookup.ts";

test("names are looked up directly only where the system would find the same", () => {
  const same = [
    "",
    "passwd: ldap\nhosts:  files dns # ldap",
    "hosts: files mdns4_minimal [NOTFOUND=return] dns myhostname",
    "hosts: files myhostname resolve [!UNAVAIL=return] dns",
  ];
  const other = ["hosts: files", "hosts: dns files", "hosts: files ldap dns", "hosts: files # dns"];
  assert.deepEqual([...same, ...other].filter(usesHostsThenDns), same);
});

test("a hosts file gives all addresses of a name or an alias, in any case", () => {
  const hosts =
    "# 10.0.0.9 m1\n10.0.0.1\tm1.test M1 # m2\r\n\nfd00::1 m1\nnonsense m1\n10.0.0.3 m11";
  assert.deepEqual(addressesInHosts(hosts, "m1"), ["10.0.0.1", "fd00::1"]);
  assert.deepEqual(addressesInHosts(hosts, "m2"), []);
});
