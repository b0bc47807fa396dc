/**
 * Invalid and malicious requests to the peer port get the same responses as from etcd and do no
 * damage.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { reference, skipReason, underTest } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { compareTables, describeDifference, HostileCluster, runStricter } from "./hostile.ts";
import { COMPARED, DEPOSING, STRICTER } from "./hostile-table.ts";

const skip = skipReason();

test(
  "invalid requests to the peer port get the same responses as from etcd, and change nothing",
  { skip },
  async (t) => {
    const differences = await compareTables([COMPARED, DEPOSING], reference(), underTest());
    t.diagnostic(`${COMPARED.length + DEPOSING.length} rows compared`);
    assert.equal(differences.length, 0, differences.map(describeDifference).join("\n"));
  },
);

const skipStricter =
  skip || (underTest().family === "etcd" ? "these requests crash real etcd" : false);

test(
  "requests that crash real etcd are rejected, or stop one member with an error code",
  { skip: skipStricter },
  async (t) => {
    const hostile = await HostileCluster.start(TestServers.for(t), underTest());
    for (const row of STRICTER) t.diagnostic(`${row.title}: ${await runStricter(row, hostile)}`);
    await hostile.serves();
  },
);
