/**
 * Healthy clusters with the client flags of common deployments raise no alarm, and the commands
 * list what they could not check.
 *
 * All members run on one machine, so those that would share a port listen on their own, and
 * advertise that of the first.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import type { ClusterReport } from "../../src/tools/doctor/cluster/judge-cluster.ts";
import type { Top } from "../../src/tools/top/top-reader.ts";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { checkSwitch, inShell } from "../support/check-switch.ts";
import { all } from "../support/cluster.ts";
import { freePort } from "../support/ports.ts";
import { type MemberConfig, TestServers } from "../support/servers.ts";

interface Deployment {
  readonly scheme: "http" | "https";
  /** The host of the one URL that all members advertise. */
  readonly sharedHost?: string;
  /** A flag for a further port. */
  readonly portFlag?: string;
  /** Matches the reasons under `notChecked`. */
  readonly gaps: RegExp;
}

const NOT_ASKED = /^m2 and m3: not asked, because several members advertise/m;

const DEPLOYMENTS: Readonly<Record<string, Deployment>> = {
  kubeadm: { scheme: "https", portFlag: "--listen-metrics-urls", gaps: /^$/ },
  k0s: { scheme: "https", sharedHost: "127.0.0.1", gaps: NOT_ASKED },
  Talos: {
    scheme: "https",
    portFlag: "--listen-client-http-urls",
    gaps: /^(m1, m2 and m3: the client port serves only gRPC.*\n?)+$/,
  },
  Compose: { scheme: "http", sharedHost: "0.0.0.0", gaps: NOT_ASKED },
};

function assertNoAlarm(
  { findings, checks }: Omit<ClusterReport<string>, "verdict">,
  gaps: RegExp,
): string {
  assert.deepEqual(
    findings.filter(({ severity }) => severity !== "note"),
    [],
  );
  const reasons = checks.flatMap(({ notChecked }) => notChecked).join("\n");
  assert.match(reasons, gaps);
  return reasons;
}

for (const [name, { scheme, sharedHost, portFlag, gaps }] of Object.entries(DEPLOYMENTS)) {
  for (const [server, binary] of Object.entries({ etcd: reference, Walnut: walnut })) {
    test(
      `a healthy cluster of ${server} with the flags of ${name} raises no alarm`,
      { skip: skipReason() },
      async (t) => {
        const servers = TestServers.for(t);
        const authority = TestAuthority.for(t);
        const { certificate, key } = authority.issue();
        const [ca, cert, secret] = [authority.trustedAuthority.path, certificate.path, key.path];
        const tls = [
          `--cert-file=${cert}`,
          `--key-file=${secret}`,
          `--trusted-ca-file=${ca}`,
          "--client-cert-auth",
        ];
        const configs = await all(["m1", "m2", "m3"].map((each) => servers.memberConfig(each)));
        const urlOf = ({ clientPort }: MemberConfig, host = "127.0.0.1"): string =>
          `${scheme}://${host}:${clientPort}`;
        const running = await all(
          configs.map(async (config) => {
            const flags = [
              `--listen-client-urls=${urlOf(config)}`,
              `--advertise-client-urls=${sharedHost === undefined ? urlOf(config) : urlOf(configs[0]!, sharedHost)}`,
              ...(portFlag === undefined
                ? []
                : [`${portFlag}=${scheme}://127.0.0.1:${await freePort()}`]),
              ...(scheme === "https" ? tls : []),
            ];
            return servers.start(binary(), config, {
              founding: { memberConfigs: configs, state: "new" },
              flags,
            });
          }),
        );
        const files = scheme === "https" ? `--cacert=${ca} --cert=${cert} --key=${secret}` : "";
        const access = `--endpoints=${urlOf(configs[0]!)} ${files}`;
        const output = async (command: string): Promise<string> =>
          (await inShell(`walnut ${command} ${access} --command-timeout=30s`)).stdout;

        // A busy machine has slow disks and stalls.
        assertNoAlarm(
          JSON.parse(await output("doctor --json --skip=disks,incidents")) as ClusterReport,
          gaps,
        );
        if (server === "etcd") {
          const reasons = assertNoAlarm(
            await checkSwitch(`--pid=${running[0]!.pid} ${access}`),
            gaps,
          );
          assert.equal(
            reasons.includes("whether the cluster keeps its quorum without m1"),
            sharedHost !== undefined,
          );
        } else if (sharedHost !== undefined) {
          assert.match(
            await output("version --cluster"),
            /^member m2: unknown \(another member responds/m,
          );
          const { leftOut, notes } = JSON.parse(await output("top --json")) as Top;
          assert.deepEqual(leftOut, ["m2", "m3"]);
          assert.match(notes[0]!, /add the right URLs to --endpoints/);
        }
      },
    );
  }
}
