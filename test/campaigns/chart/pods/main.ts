/**
 * Runs the chart's pods on a real kubelet, under continuous writes. It needs root and cgroup v1.
 *
 *     scripts/install/kubernetes.sh --promtool && scripts/install/kubelet.sh
 *     scripts/install/seaweedfs.sh && scripts/install-etcd.sh && npm run package
 *     npm run campaign -- pods [SCENARIO ...] [--list] [--jobs N] [--lag SECONDS]
 *
 * Each scenario has a new node (`scripts/campaigns/real-node.sh`), and `--jobs` of them run at
 * once: 2 by default. `--lag` is the time for which DNS answers, ConfigMaps and Secrets may be out
 * of date: 5 by default, 30 to 90 in real clusters.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { PACKAGES } from "../../../../packaging/release.ts";
import { PROJECT } from "../../../support/binaries.ts";
import { PROGRAMS } from "../helm.ts";
import { ETCD_VERSION, writeEtcdImage } from "./etcd-image.ts";
import { buildReleased } from "./released.ts";
import { SCENARIOS } from "./scenarios/all.ts";

const RUNTIME = join(PROJECT, ".cache/kubelet");
const LOGS = "dist/pod-logs";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    list: { type: "boolean", default: false },
    jobs: { type: "string", default: "2" },
    lag: { type: "string", default: "5" },
  },
});
const names = [...new Set(positionals.length > 0 ? positionals : SCENARIOS.keys())];
const interruption = new AbortController();

function fail(message: string): never {
  console.error(`pods: ${message}`);
  process.exit(2);
}

function checkArguments(): void {
  const unknown = names.find((name) => !SCENARIOS.has(name));
  if (unknown !== undefined) {
    fail(`there is no scenario "${unknown}": choose from ${[...SCENARIOS.keys()].join(", ")}`);
  }
  for (const flag of ["jobs", "lag"] as const) {
    if (!/^[1-9]\d*$/.test(values[flag])) {
      fail(`--${flag} is "${values[flag]}", but must be a whole number above 0`);
    }
  }
}

function checkMachine(): void {
  if (process.getuid?.() !== 0) fail("namespaces and mounts need root: run this with sudo");
  if (!existsSync("/sys/fs/cgroup/memory")) {
    fail("the node needs cgroup v1: use a machine that has it");
  }
  if (!existsSync(PACKAGES.image)) fail("there is no image: run 'npm run package'");
  if (!existsSync(join(RUNTIME, ".complete"))) {
    fail("there is no container runtime: run scripts/install/kubelet.sh");
  }
  for (const [program, debianPackage = program] of [
    ["ip", "iproute2"],
    ["nft", "nftables"],
    ["jq"],
    ["curl"],
    ["openssl"],
  ]) {
    if (spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0) {
      fail(`${program} is missing: run 'apt-get install ${debianPackage}'`);
    }
  }
}

/** Runs a scenario on a node of its own, and keeps the node's logs. @returns whether it has passed */
async function runOnNode(name: string, scratch: string): Promise<boolean> {
  const [folder, logs] = [join(scratch, name), join(PROJECT, LOGS, name)];
  mkdirSync(folder);
  const env = {
    ...process.env,
    PATH: `${RUNTIME}/usr/bin:${RUNTIME}/coredns/bin:${process.env["PATH"]}`,
    TMPDIR: folder,
    DIR: join(folder, "node"),
    K8S_BIN: PROGRAMS,
    CNI_BIN: join(RUNTIME, "usr/lib/cni"),
    LAG: values.lag,
    IMAGE: PACKAGES.image,
    ...(SCENARIOS.get(name)!.needs === "etcd-as-store" && {
      IMAGE: writeEtcdImage(folder),
      STORE_VERSION: ETCD_VERSION,
    }),
  };
  const command = [process.execPath, join(import.meta.dirname, "on-node.ts"), name];
  const node = spawn(join(PROJECT, "scripts/campaigns/real-node.sh"), command, {
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  interruption.signal.addEventListener("abort", () => node.kill());
  for (const input of [node.stdout, node.stderr]) {
    createInterface({ input }).on("line", (line) => console.log(`${name}: ${line}`));
  }
  const [code] = (await once(node, "close")) as [number | null];
  rmSync(logs, { recursive: true, force: true });
  if (existsSync(join(env.DIR, "log"))) {
    cpSync(join(env.DIR, "log"), logs, {
      recursive: true,
      filter: (path) => !path.endsWith("/containers"),
    });
  }
  await rm(folder, { recursive: true });
  return code === 0;
}

async function runAll(scratch: string): Promise<void> {
  if (names.some((name) => SCENARIOS.get(name)!.needs === "release")) await buildReleased(scratch);
  const waiting = [...names];
  const failed = new Set(names);
  const runJob = async (): Promise<void> => {
    while (!interruption.signal.aborted && waiting.length > 0) {
      const name = waiting.shift()!;
      const began = performance.now();
      if (await runOnNode(name, scratch)) failed.delete(name);
      const seconds = ((performance.now() - began) / 1000).toFixed(0);
      console.log(`${name}: ${failed.has(name) ? "FAILED" : "passed"} after ${seconds} s`);
    }
  };
  await Promise.all(names.slice(0, Number(values.jobs)).map(runJob));
  console.log(
    `${names.length - failed.size} of ${names.length} scenarios passed. The logs are in ${LOGS}.`,
  );
  if (failed.size === 0) return;
  console.log(
    `To repeat the others: npm run campaign -- pods ${[...failed].join(" ")} --lag ${values.lag}`,
  );
  process.exitCode = 1;
}

checkArguments();
if (values.list) console.log(names.join("\n"));
else {
  checkMachine();
  // The nodes must end first, so that their control groups and files are removed.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interruption.abort());
  const scratch = mkdtempSync(join(tmpdir(), "pods-"));
  await runAll(scratch).finally(() => rmSync(scratch, { recursive: true }));
}
