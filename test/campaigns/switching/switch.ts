/**
 * Runs `walnut check switch` beside real etcd under the real systemd, and then its commands as they
 * are printed, all under writes. The units are Debian's own, and three in the form of kubespray's.
 * It installs them, so it runs only inside `scripts/campaigns/real-systemd.sh`.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { PACKAGES } from "../../../packaging/release.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { Client, type ClientOptions } from "../../../src/client/exports.ts";
import { SteadyLoad } from "../cluster/backup/steady-load.ts";
import { older } from "../../server/cluster/versions.ts";
import { etcd, reference, type ServerBinary } from "../../support/binaries.ts";
import { assertProblems, checkSwitch, inShell } from "../../support/check-switch.ts";
import type { PeerTls } from "../../support/peer-tls.ts";
import { TestServers } from "../../support/servers.ts";

const USAGE = "npm run campaign -- switch [--executable FILE]";
const INSTALLED = ["/usr/local/bin/walnut"];
const UNITS = "/etc/systemd/system";
const PUTS_PER_SECOND = 100;
const MEMBERS = [1, 2, 3];

async function shell(...lines: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await inShell(lines.join("\n"), "/var/lib", INSTALLED);
  assert.equal(code, 0, `${lines.join("\n")}\n${stdout}${stderr}`);
}

/** Runs printed steps. The last one asks to be repeated until this many members run Walnut. */
async function follow(
  steps: readonly { readonly commands: readonly string[] }[],
  walnuts: number,
): Promise<void> {
  const commands = steps.flatMap((step) => step.commands);
  await shell(...commands.slice(0, -1));
  let seen = "";
  const isDone = async (): Promise<boolean> => {
    seen = (await inShell(commands.at(-1)!, "/", INSTALLED)).stdout;
    return seen.includes("\nHealthy.") && seen.split("(Walnut").length - 1 === walnuts;
  };
  await until(isDone, () => seen, { everyMs: 500 });
}

/** Runs `work` under writes, none of which may be lost. */
async function withLoad(
  title: string,
  options: Pick<ClientOptions, "endpoints" | "tls">,
  work: () => Promise<void>,
): Promise<void> {
  const client = new Client({
    ...options,
    dialTimeoutMs: 2_000,
    callTimeoutMs: 10_000,
    proxyVariables: {},
  });
  const load = new SteadyLoad("load/", PUTS_PER_SECOND, () => [client]);
  await until(() => load.acknowledged.length > PUTS_PER_SECOND);
  await work();
  load.stop();
  assert.deepEqual(await load.missingIn(client), []);
  client.close();
  console.log(`ok  ${title}: ${load.acknowledged.length} puts, none lost`);
}

async function asDebian({ name }: ServerBinary): Promise<void> {
  const unpacked = join(etcd("3.5.16").command[0]!, "../../.."); // the package of Debian 13
  await shell(
    `sed s,/usr/bin/etcd,/usr/local/bin/etcd, $(find ${unpacked} -name etcd.service) > ${UNITS}/etcd.service`,
    `cp ${unpacked}/etc/default/etcd /etc/default; echo 'DAEMON_ARGS="--snapshot-count 50"' >> /etc/default/etcd`,
    "install -d -o etcd /var/lib/etcd; systemctl daemon-reload; systemctl start etcd",
  );
  await withLoad(`${name} as in Debian`, { endpoints: ["127.0.0.1:2379"] }, async () => {
    assertProblems(await checkSwitch("", INSTALLED), []);
    await shell(`install -d -m 700 /run/private; cp ${INSTALLED[0]} /run/private`);
    assertProblems(await checkSwitch("", ["/run/private/walnut"]), ["program-out-of-reach"]);
    await shell("echo ETCD_MAX_WALS=many >> /etc/default/etcd");
    assert.equal((await checkSwitch("", INSTALLED)).findings[0]?.code, "setting-rejected");
    await shell(
      `sed -i '$d' /etc/default/etcd; mkdir ${UNITS}/etcd.service.d`,
      `printf '%s\\n' [Service] ExecStart= 'ExecStart=/usr/local/bin/etcd $DAEMON_ARGS --max-wals 6' > ${UNITS}/etcd.service.d/zz.conf`,
      "systemctl daemon-reload",
    );
    const edited = await checkSwitch("", INSTALLED);
    assert.deepEqual([edited.findings[0]?.code, edited.switch], ["unit-changed", []]);
    await shell(
      `printf '%s\\n' [Service] MemoryDenyWriteExecute=yes PrivateTmp=yes ProtectSystem=full > ${UNITS}/etcd.service.d/override.conf`,
      "systemctl daemon-reload; systemctl restart etcd",
    );
    const report = await checkSwitch("", INSTALLED);
    assertProblems(report, ["memory-deny-write-execute"]);
    await follow(report.switch, 1);
    await follow(report.goBack, 0);
  });
}

/** What a restart would do is not always in the files that the unit has now. */
async function withHiddenChanges(): Promise<void> {
  const dropIn = (...lines: readonly string[]): Promise<void> =>
    shell(
      `mkdir -p ${UNITS}/etcd.service.d; printf '%s\\n' [Service] ${lines.join(" ")} > ${UNITS}/etcd.service.d/a.conf`,
      "systemctl daemon-reload; systemctl restart etcd",
    );
  await shell(
    `mkdir /var/lib/etcd; printf '%s\\n' [Service] Type=notify ExecStart=etcd > ${UNITS}/etcd.service`,
  );
  await dropIn("WorkingDirectory=/var/lib/etcd");
  assertProblems(await checkSwitch("", INSTALLED), []);
  await shell("systemctl revert etcd");
  assertProblems(await checkSwitch("", INSTALLED), ["unit-changed"]);
  await dropIn(
    "WorkingDirectory=/var/lib/etcd",
    "ExecStart=",
    `'ExecStart=/bin/sh -c "exec /usr/local/bin/etcd"'`,
  );
  assert.equal((await checkSwitch("", INSTALLED)).verdict, "incomplete");
  console.log("ok  a removed drop-in and a shell are not ready");
}

/** The verdict on a hardened unit must agree with what Walnut then does in it. */
async function withHardening(): Promise<void> {
  const noexec = "PrivateTmp=yes\nProtectSystem=strict\nNoExecPaths=/tmp /var/tmp -/dev/shm";
  const cases: readonly (readonly [lines: string, code?: string])[] = [
    [
      `${noexec}\nRestrictAddressFamilies=AF_INET AF_UNIX\nEnvironment=NODE_OPTIONS=--unknown\nSystemCallFilter=@system-service`,
    ],
    [`${noexec} /var/lib/etcd`, "no-folder-for-library"],
    [`NoExecPaths=${INSTALLED[0]}`, "program-out-of-reach"],
    ["SystemCallFilter=~@aio", "system-call-filter"],
    [
      "SystemCallFilter=~@aio capget sched_getparam sched_getscheduler statx sysinfo\nSystemCallErrorNumber=EPERM",
    ],
    ["LimitNPROC=16", "thread-limit"],
  ];
  for (const [lines, code] of cases) {
    const restart = (program: string): string => {
      const unit = `[Service]\nType=notify\nUser=etcd\nStateDirectory=etcd\nLimitCORE=0\nExecStart=${program} --data-dir /var/lib/etcd/a`;
      writeFileSync(`${UNITS}/etcd.service`, `${unit}\n${lines}\n`);
      return "systemctl daemon-reload; systemctl reset-failed; systemctl restart etcd";
    };
    await shell(restart("/usr/local/bin/etcd"));
    const report = await checkSwitch("", INSTALLED);
    assertProblems(report, code === undefined ? [] : [code]);
    assert.equal(
      (await inShell(restart(INSTALLED[0]!))).code === 0,
      report.verdict !== "critical",
      lines,
    );
  }
  await shell(`systemctl stop etcd; rm -r /var/lib/etcd ${UNITS}/etcd.service`);
  console.log("ok  Walnut starts in a hardened unit unless the check has a critical finding");
}

function installAsKubespray(member: number, { authority, certificate, key }: PeerTls): void {
  const [client, peer] = [`https://127.0.0.${member}:2379`, `https://127.0.0.${member}:2380`];
  const tls = [
    `TRUSTED_CA_FILE=${authority}`,
    `CERT_FILE=${certificate}`,
    `KEY_FILE=${key}`,
    "CLIENT_CERT_AUTH=True",
  ];
  const settings =
    `NAME=etcd${member} DATA_DIR=/var/lib/etcd${member} PROXY=off METRICS=basic LOG_LEVEL=info
    ADVERTISE_CLIENT_URLS=${client} LISTEN_CLIENT_URLS=${client} INITIAL_ADVERTISE_PEER_URLS=${peer} LISTEN_PEER_URLS=${peer}
    INITIAL_CLUSTER=${MEMBERS.map((each) => `etcd${each}=https://127.0.0.${each}:2380`).join(",")} INITIAL_CLUSTER_STATE=new
    INITIAL_CLUSTER_TOKEN=k8s_etcd ELECTION_TIMEOUT=5000 HEARTBEAT_INTERVAL=250 AUTO_COMPACTION_RETENTION=8 SNAPSHOT_COUNT=10000
    QUOTA_BACKEND_BYTES=2147483648 MAX_REQUEST_BYTES=1572864 MAX_SNAPSHOTS=5 MAX_WALS=5 ENABLE_V2=true
    EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s`.split(
      /\s+/,
    );
  const variables = [...settings, ...tls, ...tls.map((line) => `PEER_${line}`)].map(
    (line) => `ETCD_${line}\n`,
  );
  writeFileSync(`/etc/etcd${member}.env`, `${variables.join("")}ETCDCTL_ENDPOINTS=${client}\n`);
  const unit = `[Service] Type=notify User=root EnvironmentFile=/etc/etcd${member}.env ExecStart=/usr/local/bin/etcd NotifyAccess=all Restart=always`;
  writeFileSync(`${UNITS}/etcd${member}.service`, unit.replaceAll(" ", "\n"));
}

async function asKubespray({ name }: ServerBinary, files: PeerTls): Promise<void> {
  for (const member of MEMBERS) installAsKubespray(member, files);
  await shell(
    "systemctl daemon-reload; systemctl start etcd1 etcd2 etcd3; sed -i s/STATE=new/STATE=existing/ /etc/etcd?.env",
  );
  const tls = {
    ca: readFileSync(files.authority),
    cert: readFileSync(files.certificate),
    key: readFileSync(files.key),
  };
  await withLoad(
    `${name} as in kubespray`,
    { endpoints: MEMBERS.map((member) => `127.0.0.${member}:2379`), tls },
    async () => {
      assert.match(
        (await inShell("walnut check switch")).stderr,
        /several processes are named etcd/,
      );
      if (name.startsWith("etcd-3.4")) {
        return assertProblems(await checkSwitch("--unit=etcd1"), ["etcd-too-old"]);
      }
      const waysBack = [];
      for (const member of MEMBERS) {
        // The first with the npm command.
        const report = await checkSwitch(
          `--unit=etcd${member}`,
          member === 1 ? undefined : INSTALLED,
        );
        assertProblems(report, []);
        await follow(report.switch, member);
        waysBack.push(report.goBack);
      }
      while (waysBack.length > 0) await follow(waysBack.pop()!, waysBack.length);
      await shell("systemctl stop etcd3");
      assert.deepEqual(
        (await checkSwitch("--unit=etcd1")).switch,
        [],
        "the restart would cost the quorum",
      );
    },
  );
}

async function main(executable: string, servers: TestServers): Promise<void> {
  assert.ok(
    process.env["SYSTEMD_SCRATCH"],
    `this campaign replaces the units of etcd, so run it only as: ${USAGE}`,
  );
  await shell(
    `install ${executable} ${INSTALLED[0]}`,
    "id etcd || useradd --system --no-log-init etcd",
  );
  const files = servers.peerTls(["127.0.0.2", "127.0.0.3"]);
  for (const binary of [older(), etcd("3.5.16"), reference()]) {
    await shell(`install ${binary.command[0]} /usr/local/bin/etcd`);
    for (const scenario of [asDebian, asKubespray]) {
      await scenario(binary, files);
      await shell(
        `systemctl stop 'etcd*'; systemctl reset-failed; rm -r /var/lib/etcd* ${UNITS}/etcd*`,
      );
    }
  }
  await withHardening();
  await withHiddenChanges();
}

const { values } = parseArgs({
  options: { executable: { type: "string" }, help: { type: "boolean" } },
});
if (values.help === true) console.log(USAGE);
else {
  await TestServers.with((servers) =>
    main(resolve(values.executable ?? PACKAGES.executable), servers),
  );
}
