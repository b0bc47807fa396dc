import assert from "node:assert/strict";
import test from "node:test";
import { parseMemberList } from "./member-list.ts";

const parse = (content: string): unknown =>
  parseMemberList(content, (why) => {
    throw new Error(why);
  });

test("a list is rejected if members would share a port, or could not reach each other", () => {
  assert.throws(
    () => parse("m1=a:1000:1001\nm2=a:1001:1002"),
    /two members would use https:..a:1001/,
  );
  assert.throws(
    () => parse("m1=a:1000:1001\nm2=a:1000:1002"),
    /two members would use https:..a:1000/,
  );
  const hosts = [
    "0.0.0.0",
    "[::]",
    "localhost",
    "10.0.0.256",
    "10.0.0",
    "10.0.0.01",
    "[1::2::3]",
    "[1:2]",
    "[::1.2]",
  ];
  for (const address of [...hosts, "https://0.0.0.0:2380"]) {
    assert.throws(() => parse(`m1=10.0.0.1\nm2=${address}`), /is not an address at which/, address);
  }
});

test("addresses, names, and any list of peer URLs are accepted", () => {
  for (const content of [
    "m1=10.0.0.255\nm2=[fd00::1]\nm3=[1:2:3:4:5:6:7:8]\nm4=[::ffff:10.0.0.1]\nm5=db-1.example",
    "m1=localhost:1000:1001\nm2=127.0.0.1:1002:1003",
    "m1=https://a:1001\nm2=https://a:1002\nm3=http://localhost:1003",
  ]) {
    assert.equal((parse(content) as unknown[]).length, content.split("\n").length);
  }
});

test("a list mark, a comment of another syntax or a quote is no part of a name, and its line is named", () => {
  const marks = [
    ";",
    "; ",
    "//",
    "-- ",
    "REM ",
    "- ",
    "-",
    "* ",
    "• ",
    "2. ",
    "2) ",
    "members: ",
    "m3=c,#",
  ];
  const faults = [
    ...marks.map((mark) => [`${mark}m2`, "begin the line with the name"]),
    ['"m2"', "has quotes"],
    ["“m2”", "has quotes"],
    ["m2\u200b", "invisible"],
    ["m2 :", "after the name"],
  ];
  for (const [name, fault] of faults) {
    for (const address of ["b", "https://b:2380"]) {
      assert.throws(
        () => parse(`# members\r\nm1=a\r\n${name}=${address}`),
        new RegExp(`line 3: .*${fault}`),
        name,
      );
    }
  }
});

test("unusual names are kept", () => {
  for (const name of [
    "1",
    "10.0.0.1",
    "_a",
    "db-1.example",
    "node 1",
    "köln",
    "a:2380",
    "fd00::1",
    "remote",
  ]) {
    assert.deepEqual(parse(`${name} = a`), [
      { name, peerUrls: ["https://a:2380"], clientPort: 2379 },
    ]);
  }
});
