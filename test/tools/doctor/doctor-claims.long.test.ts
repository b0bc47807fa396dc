/** Faults beside which a cluster serves. `doctor` names each, and its first step cures it. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import type { Finding } from "../../../src/tools/doctor/cluster/finding.ts";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { inShell } from "../../support/check-switch.ts";
import { PATIENTLY, SecureSite } from "../../support/secure-site.ts";
import { TestServers } from "../../support/servers.ts";

const DOCTOR = "walnut doctor --json --skip=disks,incidents";

test("the only member, restored without flags, gets its peer URL with the printed command", async (t) => {
  const servers = TestServers.for(t);
  const config = await servers.memberConfig();
  const first = await servers.start(walnut(), config);
  const [file, endpoints] = [join(servers.folder, "s.db"), `--endpoints=http://${first.address}`];
  const examine = async (): Promise<ClusterReport> =>
    JSON.parse(
      (await inShell(`${DOCTOR} ${endpoints} --command-timeout=30s`)).stdout,
    ) as ClusterReport;
  await inShell(`walnut snapshot save ${file} ${endpoints}`);
  await first.stop();
  rmSync(config.dataDir, { recursive: true });
  await inShell(`walnut snapshot restore ${file} --data-dir ${config.dataDir}`);
  await servers.start(walnut(), config);

  const { code, severity, steps } = (await examine()).findings[0]!;
  assert.deepEqual([code, severity], ["peer-url-differs", "warning"]);
  assert.equal((await inShell(steps[0]!.commands[0]!)).code, 0);
  const { verdict, checks } = await examine();
  assert.deepEqual([verdict, checks.flatMap(({ notCovered }) => notCovered)], ["healthy", []]);
});

test("a member that was restored alone names its former peers, to root only, and the step shows the split", async (t) => {
  const servers = TestServers.for(t);
  const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], { peerTls: false });
  const leader = await cluster.leader();
  const [alone] = cluster.others(leader);
  const [file, endpoints] = [join(servers.folder, "s.db"), `--endpoints=http://${alone!.address}`];
  const examine = async (command: string): Promise<ClusterReport> =>
    JSON.parse(
      (await inShell(`${command} --json --skip=disks,incidents --command-timeout=30s`)).stdout,
    ) as ClusterReport;
  const rejection = async (flags = ""): Promise<Finding | undefined> =>
    (await examine(`walnut doctor ${endpoints} ${flags}`)).findings.find(
      ({ code }) => code === "peers-rejected",
    );
  assert.equal(await rejection(), undefined);
  await inShell(`walnut snapshot save ${file} ${endpoints}`);
  await alone!.kill();
  rmSync(alone!.memberConfig.dataDir, { recursive: true });
  await inShell(`walnut snapshot restore ${file} --data-dir ${alone!.memberConfig.dataDir}`);
  await servers.start(walnut(), alone!.memberConfig);

  await until(async () => (await rejection()) !== undefined, "the warning");
  const { summary, steps } = (await rejection())!;
  assert.match(
    summary,
    /127\.0\.0\.1 \(peer URL http:\/\/127\.0\.0\.1:\d+\) has the cluster ID [\da-f]+/,
  );
  const command = steps[0]!.template!.at(-1)!.replace("OTHERS", `http://${leader.address}`);
  assert.equal((await examine(command)).findings[0]!.code, "endpoint-foreign");

  for (const words of [
    "user add root:r",
    "user grant-role root root",
    "user add app:a",
    "auth enable",
  ]) {
    assert.equal(
      (await inShell(`walnut ${words} ${endpoints} --command-timeout=30s`)).code,
      0,
      words,
    );
  }
  assert.match((await rejection("--user=root:r"))!.summary, /127\.0\.0\.1/);
  assert.doesNotMatch((await rejection("--user=app:a"))!.summary, /127\.0\.0\.1/);
  assert.equal((await fetch(`http://${alone!.address}/walnut/host`)).status, 401);
});

test("a machine that has missed the replacement of the authorities is told to get the new folder", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  await site.startAll();
  await site.stop("m3");
  for (const command of ["add", "switch --force", "remove --force"]) {
    await site.must(`walnut authority ${command} --cluster-dir prod`);
    site.copy(["m1", "m2"]);
  }
  const serving = site.start("m3");
  let advice = "";
  const isAdvised = async (): Promise<boolean> => {
    const { stdout } = await site.shell(`${DOCTOR} --cluster-dir prod`);
    advice = (JSON.parse(stdout) as ClusterReport).findings[0]?.steps[0]?.title ?? stdout;
    return advice.startsWith("Copy the current cluster directory to m3: its certificate is from ");
  };
  await until(isAdvised, () => `the new folder in: ${advice}`, PATIENTLY);
  site.copy(["m3"]);
  await serving;
});
