import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { test } from "node:test";
import { candidatesOf, parseResolverSettings } from "./resolver-config.ts";
import { lookUpSrv } from "./srv-lookup.ts";

const SETTINGS = { search: ["a.test", "test"], dotsMin: 1 };

test("a name is tried unchanged, then with the search list; with few dots in reverse order; with a final dot only unchanged", () => {
  assert.deepEqual(candidatesOf("_s._tcp.x", SETTINGS), [
    "_s._tcp.x",
    "_s._tcp.x.a.test",
    "_s._tcp.x.test",
  ]);
  const many = { ...SETTINGS, dotsMin: 5 };
  assert.deepEqual(candidatesOf("_s._tcp.x", many), [
    "_s._tcp.x.a.test",
    "_s._tcp.x.test",
    "_s._tcp.x",
  ]);
  assert.deepEqual(candidatesOf("_s._tcp.x.", many), ["_s._tcp.x"]);
});

test("the last search list or domain in resolv.conf is used; without one, the domain of this machine", () => {
  const text =
    "# search no\nnameserver 10.0.0.1\ndomain old.test\nsearch a.test. test ; more\noptions rotate ndots:5\n";
  assert.deepEqual(parseResolverSettings(text, "m1.other.test"), {
    search: ["a.test", "test"],
    dotsMin: 5,
  });
  assert.deepEqual(parseResolverSettings("domain b.test", "m1"), {
    search: ["b.test"],
    dotsMin: 1,
  });
  assert.deepEqual(parseResolverSettings("options ndots:99", "m1.other.test"), {
    search: ["other.test"],
    dotsMin: 15,
  });
  assert.deepEqual(parseResolverSettings("", "m1"), { search: [], dotsMin: 1 });
});

test("the records of the first name that has any are returned; otherwise the error of the original name", async () => {
  const queried: string[] = [];
  const record = { name: "m1.a.test", port: 2380, priority: 0, weight: 0 };
  const resolve = (name: string): Promise<(typeof record)[]> => {
    queried.push(name);
    return name === "x.a.test"
      ? Promise.resolve([record])
      : Promise.reject(new Error(`querySrv ENOTFOUND ${name}`));
  };
  assert.deepEqual(await lookUpSrv("x", SETTINGS, resolve), [record]);
  assert.deepEqual(queried, ["x.a.test"]);
  await assert.rejects(lookUpSrv("y", SETTINGS, resolve), /ENOTFOUND y$/);
});

test("names with the search list are sent to the DNS server", async (t) => {
  const queried: string[] = [];
  const server = createSocket("udp4");
  server.on("message", (question, from) => {
    queried.push(nameIn(question));
    server.send(responseTo(question, "x.a.test"), from.port, from.address);
  });
  server.bind(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${server.address().port}`]);
  const records = await lookUpSrv("x", SETTINGS, (name) => resolver.resolveSrv(name));
  // Newer versions of Node add a type.
  const found = records.map(({ name, port, priority, weight }) => ({
    name,
    port,
    priority,
    weight,
  }));
  assert.deepEqual(found, [{ name: "m1.test", port: 2380, priority: 1, weight: 2 }]);
  assert.deepEqual(queried, ["x.a.test"]);
});

const HEAD_BYTES = 12;

function nameIn(question: Buffer): string {
  const labels: string[] = [];
  for (let at = HEAD_BYTES; question[at]! > 0; at += 1 + question[at]!) {
    labels.push(question.toString("latin1", at + 1, at + 1 + question[at]!));
  }
  return labels.join(".");
}

/** One record, `1 2 2380 m1.test`, for the known name; NXDOMAIN for others. */
function responseTo(question: Buffer, known: string): Buffer {
  const isKnown = nameIn(question) === known;
  const end = question.indexOf(0, HEAD_BYTES) + 5; // the name's last byte, type and class
  const head = Buffer.from([
    question[0]!,
    question[1]!,
    0x81,
    isKnown ? 0x80 : 0x83,
    0,
    1,
    0,
    isKnown ? 1 : 0,
    0,
    0,
    0,
    0,
  ]);
  const target = Buffer.from("\x02m1\x04test\0", "latin1");
  const data = Buffer.concat([Buffer.from([0, 1, 0, 2, 2380 >> 8, 2380 & 255]), target]);
  const record = Buffer.from([0xc0, HEAD_BYTES, 0, 33, 0, 1, 0, 0, 0, 60, 0, data.length]);
  return Buffer.concat([
    head,
    question.subarray(HEAD_BYTES, end),
    ...(isKnown ? [record, data] : []),
  ]);
}
