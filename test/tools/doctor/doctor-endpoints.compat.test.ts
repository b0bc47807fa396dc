/**
 * `walnut doctor --endpoints` against real etcd with TLS and authentication. Its commands are run
 * as printed.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "node:test";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import type { Finding } from "../../../src/tools/doctor/cluster/finding.ts";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { CHEAP_PASSWORDS } from "../../support/auth.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { all, eventually } from "../../support/cluster.ts";
import {
  type Founding,
  type MemberConfig,
  type Server,
  TestServers,
} from "../../support/servers.ts";
import { type Output, run } from "../../support/tools.ts";

const PASSWORD = "top-secret";
const DAY_MS = 86_400_000;
const WITHIN_MS = 60_000;
/** The disks of a busy machine are slow. */
const SKIP = "--skip=disks";

const timeouts = (time: string): Record<string, string> => ({
  ETCDCTL_DIAL_TIMEOUT: time,
  ETCDCTL_COMMAND_TIMEOUT: time,
});

test(
  "the printed steps end NOSPACE and a lost quorum of etcd",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const ca = authority.trustedAuthority.path;
    const own = authority.issue();
    const admin = authority.issue({
      commonName: "root",
      notBefore: Date.now() - 360 * DAY_MS,
      notAfter: Date.now() + 5.5 * DAY_MS,
    });
    const tls = ({ certificate, key }: typeof own): string[] => [
      `--cacert=${ca}`,
      `--cert=${certificate.path}`,
      `--key=${key.path}`,
    ];
    const peerTls = { authority: ca, certificate: own.certificate.path, key: own.key.path };
    const urlOf = ({ clientPort }: MemberConfig): string => `https://127.0.0.1:${clientPort}`;
    const start = (
      config: MemberConfig,
      founding: Founding,
      ...more: string[]
    ): Promise<Server> => {
      const urls = [
        `--listen-client-urls=${urlOf(config)}`,
        `--advertise-client-urls=${urlOf(config)}`,
      ];
      const files = [
        `--cert-file=${own.certificate.path}`,
        `--key-file=${own.key.path}`,
        `--trusted-ca-file=${ca}`,
      ];
      const flags = [
        ...urls,
        ...files,
        "--client-cert-auth",
        "--quota-backend-bytes=4000000",
        ...CHEAP_PASSWORDS,
        ...more,
      ];
      return servers.start(reference(), config, { founding, flags });
    };
    const configs = await all(
      ["m1", "m2", "m3"].map((name) => servers.memberConfig(name, peerTls)),
    );
    const [m1, m2] = configs as [MemberConfig, MemberConfig];
    const founding: Founding = { memberConfigs: configs, state: "new" };
    const running = await all(configs.map((config) => start(config, founding)));

    const etcdctl = (args: readonly string[], input = ""): Promise<Output> =>
      run(
        reference().etcdctl,
        [`--endpoints=${urlOf(m1)}`, "--command-timeout=30s", ...tls(admin), ...args],
        { input },
      );
    const mustSucceed = async (running: Promise<Output>): Promise<string> => {
      const { code, stdout, stderr } = await running;
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };
    await mustSucceed(etcdctl(["user", "add", `root:${PASSWORD}`]));
    await mustSucceed(etcdctl(["auth", "enable"]));

    const [node, ...first] = walnut().command as [string, ...string[]];
    const doctor = async (
      flags: readonly string[],
      timeout = "30s",
    ): Promise<ClusterReport & { readonly code: number | null }> => {
      const args = [
        "doctor",
        `--endpoints=${urlOf(m1)}`,
        `--user=root:${PASSWORD}`,
        SKIP,
        "--json",
        ...flags,
      ];
      const { code, stdout, stderr } = await run(node, [...first, ...args], {
        env: timeouts(timeout),
      });
      assert.equal(stderr, "");
      assert.ok(!stdout.includes(PASSWORD), stdout);
      return { ...(JSON.parse(stdout) as ClusterReport), code };
    };
    const finding = (code: string, flags: readonly string[], timeout?: string): Promise<Finding> =>
      eventually<Finding>(`the finding ${code}`, WITHIN_MS, async () => {
        const report = await doctor(flags, timeout);
        const isComplete = report.checks.every(
          ({ notChecked }) => !notChecked.includes("m1: no response in time"),
        );
        return (
          report.findings.find((each) => isComplete && each.code === code) ?? JSON.stringify(report)
        );
      });
    const bin = join(servers.folder, "bin");
    mkdirSync(bin);
    symlinkSync(first.at(-1)!, join(bin, "walnut"));
    const env = {
      PATH: `${bin}:${dirname(node)}:${process.env["PATH"]}`,
      ETCDCTL_PASSWORD: PASSWORD,
      ...timeouts("30s"),
    };
    const paste = (command: string): Promise<Output> =>
      run("sh", ["-c", command], { env, cwd: servers.folder });

    await t.test(
      "a healthy cluster passes every check; a certificate that ends soon is a warning",
      async () => {
        const healthy = await doctor(tls(own));
        assert.deepEqual([healthy.code, healthy.findings], [0, []], JSON.stringify(healthy));
        assert.match(
          healthy.checks.find(({ check }) => check === "peer-certificates")!.seen,
          /^the first ends on /,
        );
        const expiring = await doctor(tls(admin));
        assert.equal(expiring.code, 3);
        assert.match(
          expiring.findings[0]!.summary,
          /^The certificate CN=root of --cert expires in 5 days/,
        );
      },
    );

    await t.test("NOSPACE", async () => {
      // Small values leave few free pages, so that the history must go.
      const puts = Array.from({ length: 100 }, (_, i) => `put key${i} ${"x".repeat(8000)}\n`).join(
        "",
      );
      await eventually("the quota to be reached", WITHIN_MS, async () => {
        const { stderr } = await etcdctl(["txn"], `\n${puts}\n\n`);
        return stderr.includes("database space exceeded") || `there is space: ${stderr}`;
      });
      const { steps } = await finding("alarm-nospace", tls(own));
      const commands = steps.flatMap((step) => step.commands);
      assert.match(
        commands.join("\n"),
        /^.* compaction .*\n(.* defrag .*\n){3}.* alarm disarm .*\n.* sizes .*$/,
      );
      for (const command of commands) await mustSucceed(paste(command));
      await mustSucceed(etcdctl(["put", "greeting", "hello"]));
    });

    await t.test("a lost quorum", async () => {
      await all(running.slice(1).map((server) => server.kill()));
      // Nobody can log in now, but the certificate names a user, too.
      const { steps } = await finding("quorum-lost", tls(admin), "2s");
      const commandsOf = (title: RegExp): readonly string[] =>
        steps.find((step) => title.test(step.title))!.commands;
      const backup = await mustSucceed(paste(commandsOf(/^Save a backup of m1/)[0]!));
      assert.ok(existsSync(join(servers.folder, /saved at (.*)/.exec(backup)![1]!)));

      // The lines for systemd are those of the how-to page, whose test runs them. Those for kubeadm
      // change a manifest here.
      const linesOf = (title: RegExp, word: string): string =>
        steps
          .find((step) => title.test(step.title))!
          .template!.filter((line) => line.startsWith(`sudo ${word}`))
          .join("\n");
      const page = readFileSync(
        join(import.meta.dirname, "../../../docs/recover/quorum-is-lost.md"),
        "utf8",
      );
      assert.ok(
        page
          .replace(/^ +/gm, "")
          .includes(`sh\n${linesOf(/^Restart m1 once/, "systemctl")}\nwalnut`),
      );
      const manifest = join(servers.folder, "etcd.yaml");
      const original = "  containers:\n  - command:\n    - etcd\n    - --name=m1\n    name: etcd\n";
      const manifestAfter = async (title: RegExp): Promise<string> => {
        await mustSucceed(
          paste(linesOf(title, "sed").replace(/^sudo |\/etc\/kubernetes\/manifests\//g, "")),
        );
        return readFileSync(manifest, "utf8");
      };
      writeFileSync(manifest, original);
      const [, flag] = /^ {4}- etcd\n {4}- (.*)\n {4}- --name/m.exec(
        await manifestAfter(/^Restart m1 once/),
      )!;
      assert.equal(await manifestAfter(/^If the flag is in a file/), original);

      await running[0]!.stop();
      await start(m1, founding, flag!);
      const list = await mustSucceed(paste(commandsOf(/^Check that m1 is the only member/)[0]!));
      assert.match(list, /^\w+, started, m1, .*\n$/);

      await mustSucceed(paste(commandsOf(/^Add m2 again/)[0]!));
      rmSync(m2.dataDir, { recursive: true });
      await start(m2, { memberConfigs: [m1, m2], state: "existing" });
      const { stdout } = await paste(commandsOf(/^When it runs/)[0]!);
      await mustSucceed(
        paste(/^ +(walnut member promote .*)$/m.exec(stdout)?.[1] ?? assert.fail(stdout)),
      );
      assert.equal(
        await mustSucceed(etcdctl(["get", "greeting", "--print-value-only"])),
        "hello\n",
      );
      assert.match(await mustSucceed(etcdctl(["member", "list"])), /^(.*, false\n){2}$/);
    });
  },
);
