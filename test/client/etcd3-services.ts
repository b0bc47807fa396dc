/**
 * Three services as they are commonly built on npm `etcd3`: a leader with fail-over, a
 * configuration with live reload, and a job queue with leases. Each works on while the server is
 * killed and comes back, and returns what a user would check at the end.
 *
 * They repeat a call that failed. That is safe, because each write has a condition that fails when
 * it has happened.
 */
import type * as npm from "etcd3";
import { until } from "../../src/base/test-support/until.ts";

export interface Course {
  /** Another client: each stands for a process. */
  readonly connect: () => npm.Etcd3;
  /** A client whose connections can be cut for good, as those of a process that has died. */
  readonly connectThroughWire: () => Promise<Mortal>;
  /** When to stop: the run has ended, or another service has failed. */
  readonly over: AbortSignal;
  /** Keys of this run. */
  readonly prefix: string;
  /** Kills the server, and resolves when it is back. */
  readonly outage: () => Promise<void>;
}

export interface Mortal {
  readonly client: npm.Etcd3;
  readonly cut: () => void;
}

const TTL_SECONDS = 3;

const pause = (ms: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, ms));

type Persist = <T>(call: () => PromiseLike<T> | Promise<T>) => Promise<T>;

/** Repeats a call until it is answered. */
function persistUntil(over: AbortSignal): Persist {
  return async (call) => {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (over.aborted) throw error;
      }
      await pause(50);
    }
  };
}

/** A process that campaigns, and again when it loses. While it leads, it counts on. */
class Candidate {
  readonly name: string;
  readonly #process: Mortal;
  readonly #space: npm.Namespace;
  readonly #over: AbortSignal;
  #alive = true;

  constructor(name: string, process: Mortal, { prefix, over }: Course) {
    this.name = name;
    this.#process = process;
    this.#space = process.client.namespace(prefix);
    this.#over = over;
    this.#campaign();
  }

  get isAlive(): boolean {
    return this.#alive && !this.#over.aborted;
  }

  /** Ends as a process that crashes: nothing is given back. */
  crash(): void {
    this.#alive = false;
    this.#process.cut();
  }

  #campaign(): void {
    const campaign = this.#space.election("boss", TTL_SECONDS).campaign(this.name);
    let leading = true;
    campaign.on("elected", () => void this.#lead(campaign, () => this.isAlive && leading));
    campaign.on("error", () => {
      if (leading && this.isAlive) setTimeout(() => this.#campaign(), 100);
      leading = false;
    });
  }

  async #lead(campaign: npm.Campaign, isLeading: () => boolean): Promise<void> {
    const key = (await campaign.getCampaignKey()).slice(this.#space.prefix.length);
    while (isLeading()) {
      try {
        const count = (await this.#space.get("count").number()) ?? 0;
        // Only while the candidacy exists: a leader that was cut off cannot write.
        await this.#space
          .if(key, "Create", ">", 0)
          .and(`work/${count + 1}`, "Create", "==", 0)
          .then(
            this.#space.put("count").value(count + 1),
            this.#space.put(`work/${count + 1}`).value(this.name),
          )
          .commit();
      } catch {
        // The next round finds out whether it was written.
      }
      await pause(20);
    }
  }
}

async function leader(course: Course): Promise<unknown> {
  const { connect, connectThroughWire, over, prefix, outage } = course;
  const persist = persistUntil(over);
  const candidates = new Map<string, Candidate>();
  for (const name of ["one", "two", "three"]) {
    candidates.set(name, new Candidate(name, await connectThroughWire(), course));
  }
  const space = connect().namespace(prefix);
  const count = async (): Promise<number> =>
    (await persist(() => space.get("count").number())) ?? 0;
  await until(async () => (await count()) >= 3);
  await outage();
  const after = await count();
  await until(async () => (await count()) >= after + 3);
  const last = (await persist(() => space.get(`work/${after + 3}`).string()))!;
  candidates.get(last)!.crash();
  const successor = async (): Promise<string> => {
    const newest = await count();
    return (await persist(() => space.get(`work/${newest}`).string()))!;
  };
  await until(async () => (await successor()) !== last);
  const work = await persist(() => space.getAll().prefix("work/").count());
  const counted = await count();
  return { hasSuccessor: true, everyCountOnce: counted === work || counted === work + 1 };
}

async function configuration({ connect, over, prefix, outage }: Course): Promise<unknown> {
  const persist = persistUntil(over);
  const writer = connect().namespace(prefix);
  const write = (limit: number): Promise<unknown> =>
    persist(() => writer.put("limit").value(limit));
  await write(1);

  const reader = connect().namespace(prefix);
  const { kvs, header } = await reader.getAll().exec();
  const settings = new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
  const limits = [settings.get("limit")];
  const watcher = await reader
    .watch()
    .prefix("")
    .startRevision(String(Number(header.revision) + 1))
    .create();
  watcher.on("put", ({ key, value }) => {
    settings.set(key.toString(), value.toString());
    // A write that was repeated is seen twice.
    if (key.toString() === "limit" && limits.at(-1) !== value.toString()) {
      limits.push(value.toString());
    }
  });
  watcher.on("delete", ({ key }) => void settings.delete(key.toString()));

  await persist(() => writer.put("old").value("x"));
  await write(2);
  const back = outage();
  for (let limit = 3; limit <= 8; limit++) await write(limit);
  await back;
  await persist(() => writer.delete().key("old"));
  await write(9);
  await until(() => settings.get("limit") === "9");
  await watcher.cancel();
  return { limits, settings: [...settings] };
}

/** Interval between new workers while jobs are left after the outage. */
const REPLACEMENT_MS = 5_000;

/** A process that takes jobs. Its claims are deleted when it dies. */
async function work(
  client: npm.Etcd3,
  prefix: string,
  isAlive: () => boolean,
  isStuck: () => boolean,
): Promise<void> {
  const space = client.namespace(prefix);
  while (isAlive()) {
    const lease = space.lease(TTL_SECONDS);
    try {
      const id = await lease.grant();
      while (isAlive() && !lease.revoked()) {
        for (const job of await space.getAll().prefix("jobs/").keys()) {
          const name = job.slice("jobs/".length);
          const claim = space.put(`claims/${name}`).value("").lease(id);
          const { succeeded } = await space
            .if(`claims/${name}`, "Create", "==", 0)
            .and(job, "Create", ">", 0)
            .then(claim)
            .commit();
          if (succeeded && isStuck()) return;
          // Also after a failed claim: `etcd3` repeats one whose answer was lost, and it then fails
          // on its own key.
          // oxlint-disable-next-line promise/valid-params -- it is a transaction, not a promise
          await space
            .if(`claims/${name}`, "Lease", "==", id)
            .and(`done/${name}`, "Create", "==", 0)
            .then(
              space.put(`done/${name}`).value("done"),
              space.delete().key(job),
              space.delete().key(`claims/${name}`),
            )
            .commit();
        }
        await pause(20);
      }
    } catch {
      await lease.revoke().catch(() => undefined); // claims that were not finished are free again
      await pause(50);
    }
  }
}

async function jobs({
  connect,
  connectThroughWire,
  over,
  prefix,
  outage,
}: Course): Promise<unknown> {
  const persist = persistUntil(over);
  const space = connect().namespace(prefix);
  const add = (from: number, to: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: to - from }, (_, at) =>
        persist(() => space.put(`jobs/${from + at}`).value("x")),
      ),
    );
  let isFinished = false;
  const isOpen = (): boolean => !isFinished && !over.aborted;
  let isOneStuck = false;
  const crashing = await connectThroughWire();
  // It takes a job and dies.
  void work(crashing.client, prefix, isOpen, () => {
    isOneStuck = true;
    return true;
  }).then(() => crashing.cut());
  await add(0, 5);
  await until(() => isOneStuck);
  for (const client of [connect(), connect()]) void work(client, prefix, isOpen, () => false);
  const back = outage();
  await add(5, 20);
  await back;
  // A call of `etcd3` that the outage interrupted can wait forever, and its worker with it. Others
  // take its place.
  const replacing = setInterval(
    () => void work(connect(), prefix, isOpen, () => false),
    REPLACEMENT_MS,
  );
  try {
    await until(async () => (await persist(() => space.getAll().prefix("done/").count())) === 20);
  } finally {
    clearInterval(replacing);
    isFinished = true;
  }
  const { kvs } = await persist(() => space.getAll().prefix("done/").exec());
  return {
    left: await persist(() => space.getAll().prefix("jobs/").count()),
    doneOnce: kvs.every(({ version }) => version === "1"),
  };
}

export const SERVICES = { leader, configuration, jobs };
