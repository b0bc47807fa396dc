/**
 * A new member has every series that the alerts, the dashboard and etcd's mixin use, and `doctor`
 * understands them.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { HANG_MS } from "../../../src/base/test-support/until.ts";
import { Client } from "../../../src/client/exports.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { gatherFacts } from "../../../src/tools/doctor/cluster/gather/gather.ts";
import { isKnown, type MemberFacts } from "../../../src/readers/cluster/facts.ts";
import { walnut } from "../../support/binaries.ts";
import { hasSeries, metricsOf, MIXIN_SERIES } from "../../support/metrics-page.ts";
import { freePort } from "../../support/ports.ts";
import { TestServers } from "../../support/servers.ts";
import { queriesOf, RULES, selectorsIn } from "./files.ts";

const PATIENT = { dialTimeoutMs: HANG_MS, callTimeoutMs: HANG_MS, proxyVariables: {} };

test("a new member has every series, also for a peer that has never answered", async (t) => {
  const servers = TestServers.for(t);
  const authority = TestAuthority.for(t);
  const files = authority.issue();
  const quotas = join(servers.folder, "quotas");
  writeFileSync(quotas, "/shop/=1MiB\n");
  mkdirSync(join(servers.folder, "backup"));
  const { address } = await servers.start(walnut(), await servers.memberConfig(), {
    flags: [
      "--autopilot=space",
      "--metrics=extensive",
      "--election-timeout=1200",
      `--backup-url=${pathToFileURL(servers.folder).href}/backup`,
      "--backup-recipient=none",
      `--prefix-quota-file=${quotas}`,
      `--listen-metrics-urls=https://127.0.0.1:${await freePort()}`,
      `--cert-file=${files.certificate.path}`,
      `--key-file=${files.key.path}`,
      `--trusted-ca-file=${authority.trustedAuthority.path}`,
    ],
  });
  const endpoints = [`http://${address}`];
  const used = [...RULES.map(({ expr }) => expr), ...queriesOf()].flatMap(selectorsIn);
  const first = await metricsOf(address);
  assert.ok(used.length > RULES.length);
  assert.deepEqual(
    used.filter((selector) => !hasSeries(first, selector)),
    [],
  );

  const notAfter = Date.parse("2099-01-01T00:00:00Z");
  authority.reissue(files, { notAfter });
  const [{ state }] = (await gatherFacts({ endpoints, ...PATIENT })).members as [MemberFacts];
  assert.ok(isKnown(state) && isKnown(state.disk) && isKnown(state.load));
  assert.ok(state.disk.isRecent === true && state.disk.logSyncs.count > 0);
  assert.equal(state.load.recent?.failingMinutes, 0);
  assert.ok(state.load.files!.open < state.load.files!.max);
  assert.deepEqual(state.timeouts, { electionMs: 1200, heartbeatMs: 100 });
  assert.deepEqual(state.quotaLines, [{ line: 1, usedBytes: 0, limitBytes: 2 ** 20 }]);
  assert.deepEqual(
    state.certificates.map((each) => [each.port, each.use, Date.parse(each.notAfter) === notAfter]),
    [
      ["client", "authority", false],
      ["client", "server", true],
    ],
  );

  const client = new Client({ endpoints, ...PATIENT });
  t.after(() => client.close());
  const { member } = await client.memberAdd({
    peerURLs: [`http://127.0.0.1:${await freePort()}`],
    isLearner: true,
  });
  const withPeer = await metricsOf(address);
  assert.deepEqual(
    MIXIN_SERIES.filter((selector) => !hasSeries(withPeer, selector)),
    [],
  );
  assert.equal(withPeer.series.get("walnut_unreachable_members"), 1);
  await client.memberRemove(member!.ID);
  assert.equal((await metricsOf(address)).series.get("walnut_unreachable_members"), 0);
});
