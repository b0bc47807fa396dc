import assert from "node:assert/strict";
import test from "node:test";
import { parseMemberList } from "./member-list.js";

const parse = (content: string): unknown =>
  parseMemberList(content, (why) => {
    throw new Error(why);
  });

test("a list is rejected if members would share a port, or could not reach each other", () => {
  assert.throws(() => parse("m1=a:1000:1001\nm2=a:1001:1002"), /two members would use https:..a:1001/);
  assert.throws(() => parse("m1=a:1000:1001\nm2=a:1000:1002"), /two members would use https:..a:1000/);
  const hosts = ["0.0.0.0", "[::]", "localhost", "10.0.0.256", "10.0.0", "10.0.0.01", "[1::2::3]", "[1:2]", "[::1.2]"];
  for (const place of [...hosts, "https://0.0.0.0:2380"])
    assert.throws(() => parse(`m1=10.0.0.1\nm2=${place}`), /is not an address at which/, place);
});

test("addresses, names, and any list of peer URLs are accepted", () => {
  for (const content of [
    "m1=10.0.0.255\nm2=[fd00::1]\nm3=[1:2:3:4:5:6:7:8]\nm4=[::ffff:10.0.0.1]\nm5=db-1.example",
    "m1=localhost:1000:1001\nm2=127.0.0.1:1002:1003",
    "m1=https://a:1001\nm2=https://a:1002\nm3=http://localhost:1003",
  ])
    assert.equal((parse(content) as unknown[]).length, content.split("\n").length);
});
