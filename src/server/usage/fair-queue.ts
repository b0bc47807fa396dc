/**
 * Shares the member's thread among the clients that read much
 * (docs/operate/prefix-quotas.md#fair-sharing).
 *
 * A member serves all clients on one thread. Cutting each large read into slices is not enough: a
 * client with a hundred reads would get a hundred slices in each event loop iteration, and a small
 * call would wait for all of them. So long work is queued by client, and the clients are served
 * round-robin, one slice at a time, however many reads each has. Small calls, writes, leases and
 * health checks are never queued here.
 *
 * Round-robin alone would still let one client fill the thread. A client that keeps using more than
 * `FREE_SHARE` of the thread is therefore _greedy_. As long as small calls arrive, a greedy client
 * gets shorter slices, with pauses between them. Without small calls, it runs at full speed.
 *
 * Invariants:
 *
 * - Work is only delayed, never rejected. A read is ended early only when its caller has gone.
 * - The first step of a read runs at once, because that step fixes the revision that the read sees.
 * - The queue takes no part in applying entries, so what members store does not depend on it.
 */
import { Fifo } from "../../base/collections/fifo.ts";
import { REQUEST_SLICE_MS } from "../../base/limits.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { CooperativeTask } from "../../base/cooperative-task.ts";

/**
 * A new read may run this long without queuing, which is enough for most reads. This is also the
 * slice of a greedy client while there are small calls. A normal slice is `REQUEST_SLICE_MS`.
 */
const SHORT_SLICE_MS = 0.25;
/** After this much work of all clients in one iteration, a new read queues after its first step. */
const ITERATION_WORK_MS_MAX = 5;

/** The fraction of the thread that a client may use for ever without becoming greedy. */
const FREE_SHARE = 0.1;
/** The work beyond its free share that a client may do before it is greedy. */
const BURST_MS = 100;

/** The longest pause for each millisecond of greedy work. It leaves that work a quarter of the time. */
const PAUSE_PER_MS = 3;
/**
 * Pauses are taken from a credit, to which each small call adds this much. So a few small calls
 * hardly slow a large read.
 */
const PAUSE_CREDIT_MS_PER_CALL = 2;
/** The credit stops growing when it has reached this. No single pause is longer. */
const PAUSE_CREDIT_MS_MAX = 10;
/** The shortest delay of a timer. Shorter pauses are added up until they reach it. */
const PAUSE_MS_MIN = 1;

/** When this many clients are remembered, the clients that are idle and not greedy are forgotten. */
const REMEMBERED_CLIENTS = 1_024;

type QueueClock = Pick<Clock, "now" | "yield" | "after">;

/** A call whose work the queue schedules. */
export interface ScheduledCall {
  /** Identifies the call's client. It is the same for all connections of that client. */
  readonly client: string;
  /** Undefined while the caller waits for the result. After that, the error that ends its read. */
  readonly abandonedError: Error | undefined;
  /**
   * Reports work that was done for the call.
   *
   * @param isLong false only for the first slice of a read, if the read has ended in that slice or
   *   has stopped to wait for the disk. All other work is _long work_.
   */
  onWork(ms: number, isLong: boolean): void;
}

/** Queued work: the rest of a read, or the sending of one piece of a response. */
interface Job {
  readonly call: ScheduledCall;
  /**
   * Works until the deadline, but for at least one step. Returns true if the job has more to do and
   * could go on at once. Returns false if it has ended, or waits for the disk.
   */
  run(deadline: number): boolean;
}

/** The queued jobs of one client, and how much of the thread that client has used. */
class ClientState {
  /** Sending frees memory, so these jobs run before `reads`. */
  readonly sends = new Fifo<Job>();
  readonly reads = new Fifo<Job>();
  /** Whether the client has a slot in the round-robin queue. */
  isQueued = false;

  /** The number of the last iteration in which the client worked, and its work in that iteration. */
  #iteration = -1;
  #iterationWorkMs = 0;

  /**
   * The client's work beyond its free share, at the time `#debtUpdatedAt`. This is a leaky bucket:
   * work fills it, and it drains by `FREE_SHARE` of the time that passes.
   */
  #debtMs = 0;
  #debtUpdatedAt = 0;

  get hasJobs(): boolean {
    return this.sends.size + this.reads.size > 0;
  }

  workMsIn(iteration: number): number {
    return iteration === this.#iteration ? this.#iterationWorkMs : 0;
  }

  addWorkIn(iteration: number, ms: number): void {
    this.#iterationWorkMs = this.workMsIn(iteration) + ms;
    this.#iteration = iteration;
  }

  isGreedy(now: number): boolean {
    return this.#debtAt(now) > BURST_MS;
  }

  /** Adds long work to the debt. The debt is capped, so an idle client is not greedy for long. */
  addDebt(ms: number, now: number): void {
    this.#debtMs = Math.min(this.#debtAt(now) + ms, 2 * BURST_MS);
    this.#debtUpdatedAt = now;
  }

  #debtAt(now: number): number {
    return Math.max(0, this.#debtMs - (now - this.#debtUpdatedAt) * FREE_SHARE);
  }
}

export class FairQueue {
  readonly #clock: QueueClock;

  /** By `ScheduledCall.client`. */
  readonly #clients = new Map<string, ClientState>();
  /** The size of `#clients` at which idle clients are next forgotten. */
  #clientsMax = REMEMBERED_CLIENTS;
  /** The clients that have jobs, in the order in which they will be served. */
  readonly #waitingClients = new Fifo<ClientState>();

  /** The number of the current event loop iteration. Only iterations after some work are counted. */
  #iteration = 0;
  /** The work of all clients in the current iteration. */
  #iterationWorkMs = 0;
  #isIterationScheduled = false;

  /** How long greedy clients may still be paused on behalf of small calls. */
  #pauseCreditMs = 0;
  /** The time that has been taken from the credit for a pause that has not begun yet. */
  #pauseDueMs = 0;
  /** Whether the greedy clients are paused. Other clients are served during a pause. */
  #isPaused = false;

  constructor(clock: QueueClock) {
    this.#clock = clock;
  }

  /** Call this for each request that needs no long work. It makes greedy clients slow down. */
  onSmallCall(): void {
    if (this.#pauseCreditMs < PAUSE_CREDIT_MS_MAX) this.#pauseCreditMs += PAUSE_CREDIT_MS_PER_CALL;
  }

  /**
   * Runs a read, which is a cooperative task. It begins at once, and goes on in its client's slices
   * if it is long. Rejects with the error of the task, or with `call.abandonedError`.
   */
  read<Result>(call: ScheduledCall, task: CooperativeTask<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const job = this.#readJob(call, task, resolve, reject);
      const client = this.#clientOf(call);
      const hasTimeLeft =
        client.workMsIn(this.#iteration) < REQUEST_SLICE_MS &&
        this.#iterationWorkMs < ITERATION_WORK_MS_MAX;

      const startedAt = this.#clock.now();
      const isLong = job.run(hasTimeLeft ? startedAt + SHORT_SLICE_MS : startedAt);
      this.#recordWork(client, call, startedAt, isLong);
      if (isLong) this.#enqueue(client, "reads", job);
    });
  }

  /**
   * Calls `sendPiece`, which sends the next piece of a large response. That happens at once if no
   * other client waits and this client has time left, and otherwise in the client's next slice.
   */
  send(call: ScheduledCall, sendPiece: () => void): void {
    const client = this.#clientOf(call);
    const now = this.#clock.now();
    const waitingCount = this.#waitingClients.size;
    const isAlone = waitingCount === 0 || (waitingCount === 1 && client.isQueued);
    const maySendNow =
      isAlone &&
      !this.#mustPause(client, now) &&
      client.workMsIn(this.#iteration) < this.#sliceMsOf(client, now);

    if (maySendNow) {
      sendPiece();
      this.#recordWork(client, call, now, true);
      return;
    }

    const run = (): boolean => {
      sendPiece();
      return false;
    };
    this.#enqueue(client, "sends", { call, run });
  }

  /** Charges a client for long work that the queue has not run, such as a scan for a watcher. */
  charge(call: ScheduledCall, ms: number): void {
    this.#clientOf(call).addDebt(ms, this.#clock.now());
    call.onWork(ms, true);
  }

  /** Creates the job that runs a read's task, and passes its outcome to `resolve` or `reject`. */
  #readJob<Result>(
    call: ScheduledCall,
    task: CooperativeTask<Result>,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
  ): Job {
    const job: Job = {
      call,
      run: (deadline) => {
        try {
          const step = this.#runSteps(call, task, deadline);
          if (step.done === true) {
            resolve(step.value);
            return false;
          }
          const diskRead = step.value;
          if (diskRead === undefined) return true;

          // The job leaves the queue while it waits for the disk.
          void diskRead.then(() => this.#enqueue(this.#clientOf(call), "reads", job));
          return false;
        } catch (error) {
          reject(error);
          return false;
        }
      },
    };
    return job;
  }

  /**
   * Runs a task until it ends, waits for the disk, or reaches the deadline, and returns its last
   * step. If the caller has gone, the call's error is thrown into the task instead.
   */
  #runSteps<Result>(
    call: ScheduledCall,
    task: CooperativeTask<Result>,
    deadline: number,
  ): ReturnType<CooperativeTask<Result>["next"]> {
    const { abandonedError } = call;
    if (abandonedError !== undefined) return task.throw(abandonedError);

    for (;;) {
      const step = task.next();
      const canGoOn = step.done !== true && step.value === undefined;
      if (!canGoOn || this.#clock.now() >= deadline) return step;
    }
  }

  #enqueue(client: ClientState, kind: "sends" | "reads", job: Job): void {
    client[kind].push(job);
    if (!client.isQueued) this.#waitingClients.push(client);
    client.isQueued = true;
    this.#scheduleIteration();
  }

  #scheduleIteration(): void {
    if (this.#isIterationScheduled) return;
    this.#isIterationScheduled = true;
    void this.#clock.yield().then(() => this.#runIteration());
  }

  /**
   * Begins a new iteration, and serves the waiting clients in order, each at most once. It stops
   * when they have worked for `SHORT_SLICE_MS` together, so usually after one slice.
   */
  #runIteration(): void {
    this.#isIterationScheduled = false;
    this.#iteration++;
    this.#iterationWorkMs = 0;

    const waitingCount = this.#waitingClients.size;
    for (let served = 0; served < waitingCount; served++) {
      if (this.#iterationWorkMs >= SHORT_SLICE_MS) return;
      const client = this.#waitingClients.shift()!;
      this.#runSlice(client);
      client.isQueued = client.hasJobs;
      if (client.isQueued) this.#waitingClients.push(client);
    }
  }

  /** Runs a client's jobs for one slice. An unfinished read moves behind the client's other reads. */
  #runSlice(client: ClientState): void {
    let now = this.#clock.now();
    const deadline = now + this.#sliceMsOf(client, now);
    while (client.hasJobs && now < deadline && !this.#mustPause(client, now)) {
      const job = client.sends.size > 0 ? client.sends.shift()! : client.reads.shift()!;
      const hasMoreWork = job.run(deadline);
      if (hasMoreWork) client.reads.push(job);
      now = this.#recordWork(client, job.call, now, true);
    }
  }

  #mustPause(client: ClientState, now: number): boolean {
    return this.#isPaused && client.isGreedy(now);
  }

  #sliceMsOf(client: ClientState, now: number): number {
    const hasSmallCalls = this.#pauseCreditMs > 0;
    return hasSmallCalls && client.isGreedy(now) ? SHORT_SLICE_MS : REQUEST_SLICE_MS;
  }

  /**
   * Charges a client for the time since `startedAt`, and returns the current time. Only long work
   * can make a client greedy.
   */
  #recordWork(
    client: ClientState,
    call: ScheduledCall,
    startedAt: number,
    isLong: boolean,
  ): number {
    const now = this.#clock.now();
    const workedMs = now - startedAt;
    client.addWorkIn(this.#iteration, workedMs);
    this.#iterationWorkMs += workedMs;
    // The next iteration is needed even if no job waits, because it resets these two sums.
    this.#scheduleIteration();
    call.onWork(workedMs, isLong);

    if (isLong) {
      client.addDebt(workedMs, now);
      if (client.isGreedy(now)) this.#pauseAfter(workedMs);
    }
    return now;
  }

  /** Pauses the greedy clients after some of their work, as far as the credit allows. */
  #pauseAfter(workedMs: number): void {
    const pauseMs = Math.min(workedMs * PAUSE_PER_MS, this.#pauseCreditMs);
    this.#pauseCreditMs -= pauseMs;
    this.#pauseDueMs += pauseMs;
    if (this.#isPaused || this.#pauseDueMs < PAUSE_MS_MIN) return;

    // A timer takes whole milliseconds. The fraction stays due.
    const timerMs = Math.min(Math.floor(this.#pauseDueMs), PAUSE_CREDIT_MS_MAX);
    this.#pauseDueMs %= 1;
    this.#isPaused = true;
    const resume = (): void => {
      this.#isPaused = false;
      this.#scheduleIteration();
    };
    this.#clock.after(timerMs, resume, "process");
  }

  /** Finds or creates the state of a call's client. */
  #clientOf(call: ScheduledCall): ClientState {
    const name = call.client;
    const known = this.#clients.get(name);
    if (known !== undefined) return known;

    if (this.#clients.size >= this.#clientsMax) this.#forgetIdleClients();
    const client = new ClientState();
    this.#clients.set(name, client);
    return client;
  }

  /**
   * Forgets the clients that have no jobs and are not greedy. Few clients can be greedy at once,
   * because each needs a tenth of the thread to stay greedy.
   */
  #forgetIdleClients(): void {
    const now = this.#clock.now();
    for (const [name, client] of this.#clients) {
      if (!client.isQueued && !client.isGreedy(now)) this.#clients.delete(name);
    }
    this.#clientsMax = Math.max(REMEMBERED_CLIENTS, 2 * this.#clients.size);
  }
}
