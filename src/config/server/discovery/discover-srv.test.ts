import assert from "node:assert/strict";
import { test } from "node:test";
import { recordingLog } from "../../../../sim/log.ts";
import { ArgumentError } from "../../environment/argument-error.ts";
import { discoverCluster, type NameService } from "./discover-srv.ts";

type Records = Readonly<
  Record<string, readonly (readonly [host: string, port: number, priority?: number])[]>
>;

/** DNS as a table: records by their name, addresses by host. */
function namesOf(records: Records, addresses: Readonly<Record<string, string>>): NameService {
  return {
    srv: (name) => {
      const found = records[name];
      if (found === undefined) return Promise.reject(new Error(`querySrv ENOTFOUND ${name}`));
      return Promise.resolve(
        found.map(([host, port, priority = 0]) => ({ name: host, port, priority })),
      );
    },
    addresses: (host) => {
      const address = addresses[host];
      return address === undefined
        ? Promise.reject(new Error(`ENOTFOUND ${host}`))
        : Promise.resolve(address.split(" "));
    },
  };
}

const ADDRESSES = {
  "m1.x": "10.0.0.1",
  "m2.x": "10.0.0.2",
  "m3.x": "10.0.0.3",
  "10.0.0.1": "10.0.0.1",
  m1: "10.0.0.1",
  "dual.x": "fd00::1 10.0.0.1",
  "fd00::1": "fd00::1",
};
const PLAIN = "_etcd-server._tcp.x";
const SECURE = "_etcd-server-ssl._tcp.x";

async function discovered(
  records: Records,
  peerUrls: readonly string[] = ["http://m1:2380"],
  serviceName = "",
): Promise<Record<string, readonly string[]>> {
  const log = recordingLog();
  const names = namesOf(records, ADDRESSES);
  const cluster = await discoverCluster(
    { domain: "x", serviceName },
    { name: "me", peerUrls },
    log,
    names,
  );
  const logged = log.lines.map(({ fields }) => fields["node"]);
  assert.deepEqual(
    logged,
    [...cluster].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`)),
  );
  return Object.fromEntries(cluster);
}

const rejected = (sentence: RegExp) => (error: unknown) =>
  error instanceof ArgumentError && error.code === "FLAG_INVALID" && sentence.test(error.detail);

test("this member is the record with the address of its peer URL; the others are numbered", async () => {
  const records = {
    [PLAIN]: [
      ["m2.x.", 2380],
      ["m1.x.", 2380],
      ["m3.x.", 2380],
    ],
  } as const;
  const cluster = { 0: ["http://m2.x:2380"], me: ["http://m1.x:2380"], 1: ["http://m3.x:2380"] };
  assert.deepEqual(await discovered(records), cluster);
  assert.deepEqual(await discovered(records, ["http://10.0.0.1:2380"]), cluster);
});

test("records are sorted by priority, and a host without an address is skipped", async () => {
  const records = {
    [PLAIN]: [
      ["m3.x", 2380, 20],
      ["gone.x", 2380, 5],
      ["m2.x", 2380, 10],
      ["m1.x", 2380, 30],
    ],
  } as const;
  assert.deepEqual(await discovered(records), {
    0: ["http://m2.x:2380"],
    1: ["http://m3.x:2380"],
    me: ["http://m1.x:2380"],
  });
});

test("https and http records are combined; a service name follows a dash", async () => {
  const both = { [SECURE]: [["m1.x", 2380]], [PLAIN]: [["m2.x", 2381]] } as const;
  assert.deepEqual(await discovered(both, ["https://m1:2380"]), {
    me: ["https://m1.x:2380"],
    0: ["http://m2.x:2381"],
  });
  const named = { "_etcd-server-blue._tcp.x": [["m1.x", 2380]] } as const;
  assert.deepEqual(await discovered(named, ["http://m1:2380"], "blue"), {
    me: ["http://m1.x:2380"],
  });
});

test("a record of this member with another scheme than that of its URL is skipped", async () => {
  const records = {
    [SECURE]: [
      ["m1.x", 2380],
      ["m2.x", 2380],
    ],
  } as const;
  await assert.rejects(
    discovered(records),
    rejected(/cannot find local etcd member "me" in SRV records \(0=https:\/\/m2/),
  );
});

test("an error says why DNS lists no member, or not this one", async () => {
  await assert.rejects(
    discovered({}),
    rejected(/lists no member \(_etcd-server-ssl._tcp.x: querySrv ENOTFOUND.*; _etcd-server/),
  );
  await assert.rejects(discovered({ [PLAIN]: [["gone.x", 1]] }), rejected(/lists no member/));
  await assert.rejects(
    discovered({ [PLAIN]: [["m1.x", 9999]] }),
    rejected(/a record must have the address and the port/),
  );
  await assert.rejects(
    discovered({ [PLAIN]: [["m1.x", 2380]] }, ["http://nowhere:2380"]),
    rejected(/ENOTFOUND nowhere/),
  );
});

test("a host with addresses of both families is found by either", async () => {
  for (const own of ["http://10.0.0.1:2380", "http://[fd00:0::1]:2380"]) {
    assert.deepEqual(
      await discovered({ [PLAIN]: [["dual.x", 2380]] }, [own]),
      { me: ["http://dual.x:2380"] },
      own,
    );
  }
});
