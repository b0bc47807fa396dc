/**
 * Workers share a queue of jobs. A worker marks its job with a key that is attached to a lease: if it fails, the mark is deleted with the lease, and
 * another worker does the job.
 *
 *   node examples/job-queue.js
 *
 * prints, with about ten seconds before the last line
 *
 *   worker-1 has done job 1
 *   worker-1 fails at job 2
 *   worker-2 has done job 2
 */
import { Etcd } from "walnut/client";
import { startServer } from "./support/server.js";

const server = await startServer();
const etcd = await Etcd.connect(server.url);
const jobs = etcd.namespace("jobs/");
const owners = "owners/";

/** Takes the first job that no worker has; undefined if there is none. */
async function takeJob(worker, lease) {
  for await (const { key, value } of jobs.entries({ prefix: "todo/" })) {
    const taken = await jobs
      .transaction()
      .ifExists(key)
      .ifMissing(owners + key)
      .put(owners + key, worker, { lease })
      .else()
      .get(owners + key)
      .commit({ idempotent: true });
    // When an answer was lost, the transaction is repeated, and finds the mark of the first time.
    if (taken.succeeded || taken.results[0] === worker) return { key, title: value };
  }
  return undefined;
}

/** Does jobs until there are none. */
async function work(worker, run) {
  const changes = await jobs.watch({ prefix: "" }); // before the first look, so that no change is missed
  while ((await jobs.count({ prefix: "todo/" })) > 0) {
    const lease = await etcd.lease({ ttlSeconds: 10 });
    const job = await takeJob(worker, lease);
    if (job === undefined) {
      await lease.release();
      await changes.next(); // other workers have all jobs: wait until one is done, or its worker fails
      continue;
    }
    if (!run(job, lease)) return;
    // Only if the job is still this worker's: after a long interruption another one may have it.
    const done = jobs
      .transaction()
      .if(owners + job.key, "value", "=", worker)
      .delete(job.key);
    if ((await done.commit({ idempotent: true })).succeeded) console.log(`${worker} has done ${job.title}`);
    await lease.release();
  }
  changes.close();
}

await jobs.put("todo/1", "job 1", { idempotent: true });
await jobs.put("todo/2", "job 2", { idempotent: true });
await work("worker-1", ({ title }, lease) => {
  if (title === "job 1") return true;
  console.log(`worker-1 fails at ${title}`);
  lease.abandon(); // stops renewing the lease, as a crash would
  return false;
});
await work("worker-2", () => true);

await etcd.close();
await server.stop();
