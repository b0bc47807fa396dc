/**
 * Runs real applications on one cluster from `walnut init`, and kills, silences, wipes and restarts
 * each member in turn.
 *
 *     npm run campaign -- applications [PART-OF-A-NAME ...]
 *         [--fault killed|silenced|wiped|restarted]
 *
 * Autopilot compacts before each fault. During the fault and after it, each application must follow
 * a change in the store, and keep its locks; the table shows how many seconds it took to follow.
 * Needs `scripts/install/applications.sh`.
 */
import assert from "node:assert/strict";
import { appendFileSync, existsSync } from "node:fs";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { until } from "../../../../src/base/test-support/until.ts";
import { type Etcd, EtcdError } from "../../../../src/client/exports.ts";
import { NAMES, SecureSite } from "../../../support/secure-site.ts";
import { coredns } from "./coredns.ts";
import { patroni } from "./patroni.ts";
import { seaweedfs } from "./seaweedfs.ts";
import { type Application, PROGRAMS, Stage } from "./stage.ts";
import { tooz } from "./tooz.ts";
import { traefik } from "./traefik.ts";
import { vault } from "./vault.ts";

const APPLICATIONS: Readonly<Record<string, (stage: Stage) => Promise<Application>>> = {
  "patroni-debian": (stage) => patroni(stage, "bookworm", "certificate"),
  "patroni-password": (stage) => patroni(stage, "bookworm", "password"),
  "patroni-newest": (stage) => patroni(stage, "sid", "certificate"),
  vault,
  traefik,
  coredns: (stage) => coredns(stage, "client"),
  "coredns-proxy": (stage) => coredns(stage, "proxy"),
  seaweedfs,
  "tooz-debian": (stage) => tooz(stage, "bookworm", "etcd3"),
  "tooz-newest": (stage) => tooz(stage, "sid", "etcd3+https"),
};

/** A token that only one member sees expires between two faults, and little history fills the quota. */
const SETTINGS = "auth-token-ttl: 15\nquota-backend-bytes: 8388608\n";
/** Longer than the leases of all applications. */
const SILENCE_MS = 35_000;

/** Calls `probe` while the member is away. */
type Fault = (site: SecureSite, member: string, probe: () => Promise<void>) => Promise<void>;

const FAULTS: Readonly<Record<string, Fault>> = {
  killed: (site, member, probe) =>
    site
      .stop(member, "SIGKILL")
      .then(probe)
      .then(() => site.start(member)),
  silenced: (site, member, probe) =>
    site.whileSilent(member, async () => {
      await Promise.all([probe(), sleep(SILENCE_MS)]);
    }),
  wiped: (site, member, probe) =>
    site.wipe(member).then(async () => {
      await Promise.all([site.start(member), probe()]);
    }),
  restarted: (site, member, probe) =>
    site.stop(member).then(async () => {
      await Promise.all([site.start(member), probe()]);
    }),
};

/**
 * Writes history until autopilot has compacted all that the applications have seen; slowly, since
 * the quota is tiny.
 */
async function outdateHistory(store: Etcd): Promise<void> {
  const { revision } = await store.put("filler", "");
  await until(
    async () => {
      await store.put("filler", "x".repeat(250_000));
      try {
        await store.get("filler", { revision });
        return false;
      } catch (error) {
        if (error instanceof EtcdError && error.code === "REVISION_COMPACTED") return true;
        throw error;
      }
    },
    "a compaction",
    { everyMs: 150 },
  );
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { fault: { type: "string" } },
});
const names = Object.keys(APPLICATIONS).filter(
  (name) => positionals.length === 0 || positionals.some((part) => name.includes(part)),
);
const faults = Object.entries(FAULTS).filter(([name]) => name === (values.fault ?? name));
assert.ok(names.length > 0, `the applications are ${Object.keys(APPLICATIONS).join(", ")}`);
assert.ok(faults.length > 0, `the faults are ${Object.keys(FAULTS).join(", ")}`);
assert.ok(
  existsSync(PROGRAMS),
  "the applications are missing: run scripts/install/applications.sh",
);

test("applications follow the store and keep their locks while each member fails", async (t) => {
  const site = new SecureSite(t);
  await site.init();
  appendFileSync(site.path("prod", "walnut.yml"), SETTINGS);
  site.copy();
  await site.startAll();
  await site.must("walnut certificate operator --cluster-dir prod --role root");
  const store = site.client("operator");
  const stages = names.map((name) => new Stage(name, site, store));
  const running = new Map<Stage, Application>();
  const failures: string[] = [];

  /** An application that fails is reported and left out, so that the run still judges the others. */
  async function attempt(
    stage: Stage,
    moment: string,
    action: () => Promise<unknown>,
  ): Promise<string> {
    const start = performance.now();
    try {
      await action();
      return ((performance.now() - start) / 1000).toFixed(1);
    } catch (error) {
      running.delete(stage);
      failures.push(`${stage.name}, ${moment}: ${String(error)}`);
      console.log([failures.at(-1), ...stage.logs.flatMap((log) => log.slice(-25))].join("\n    "));
      return "FAILED";
    }
  }

  let round = 0;
  async function probe(moment: string): Promise<void> {
    round++;
    const cells = stages.map(async (stage) => {
      const application = running.get(stage);
      const follow = async (): Promise<void> => {
        await stage.until("the change to show", await application!.change(round));
        await application!.check?.();
      };
      return (application === undefined ? "-" : await attempt(stage, moment, follow)).padStart(
        stage.name.length,
      );
    });
    console.log(
      moment.padEnd(16),
      ...(await Promise.all(cells)),
      `  at ${Math.round(process.uptime())} s`,
    );
    // A prefix is missing if a member has denied a call, even if the application does not show it.
    const denials = NAMES.flatMap((name) => site.log(name)).filter((line) =>
      line.includes('"msg":"permission denied"'),
    );
    assert.deepEqual(denials, []);
  }

  try {
    // Two at a time: more would starve the members on a small machine.
    const waiting = stages.values();
    const startEach = async (): Promise<void> => {
      for (const stage of waiting) {
        await attempt(stage, "start", async () =>
          running.set(stage, await APPLICATIONS[stage.name]!(stage)),
        );
      }
    };
    await Promise.all([startEach(), startEach()]);
    console.log("".padEnd(16), ...names);
    await probe("start");
    for (const [name, fault] of faults) {
      for (const member of NAMES) {
        await outdateHistory(store);
        await fault(site, member, () => probe(`${member} ${name}`));
      }
    }
    await probe("end");
  } catch (error) {
    console.log(site.describe());
    throw error;
  } finally {
    await Promise.all(
      stages.map(async ({ cleanups }) => {
        for (const cleanup of cleanups) await cleanup();
      }),
    );
  }
  assert.deepEqual(failures, []);
});
