/**
 * Runs one seed: creates a cluster, runs clients while faults are injected, then ends all faults,
 * after which the cluster must recover: a leader, an end of every call, equal contents everywhere.
 * The invariants are checked all the time, the clients' history at the end.
 */
import { CodedError, describeError } from "../../src/base/errors.ts";
import { checkHistory } from "../check/check-history.ts";
import type { LogFields } from "../../src/base/platform/log.ts";
import { HistoryRecorder, type History, type Request, type Response } from "../check/history.ts";
import { describeViolation, type Violation } from "../check/report.ts";
import type { LeaseLife } from "../check/state-machine.ts";
import type { CallContext } from "../../src/server/member/contract.ts";
import type { Member } from "../../src/server/member/member.ts";
import { SeededRandom } from "../../src/base/test-support/seeded-random.ts";
import { Accounts, ROOT, USERS } from "./simulated-users.ts";
import { Administrator } from "./administrator.ts";
import { Client, type ClientEnvironment } from "./clients.ts";
import { Cluster } from "./cluster.ts";
import { Counts, GIVEN_UP } from "./counts.ts";
import { LeaseHolder } from "./lease-holder.ts";
import { LockClients } from "./lock-clients.ts";
import { Machine, MemberProcess } from "./machine.ts";
import { Nemesis } from "./nemesis.ts";
import { Oracle } from "./oracle.ts";
import { OutcomeWitness } from "./outcome-witness.ts";
import { Operator } from "./operator.ts";
import { CALM_HABITS, SimPeerNetwork } from "./peer-network.ts";
import { Scheduler } from "./scheduler.ts";
import { Situations } from "./situations.ts";
import { StateWitness, type StateWitnessOptions } from "./state-witness.ts";
import { StoreLog } from "./store-log.ts";
import { MessageType } from "../../src/base/proto/raft.ts";
import { drawPlan, type SeedPlan, type SwarmOptions } from "./swarm.ts";
import { tablesOf } from "./tables-on-disk.ts";
import { Trace } from "./trace.ts";
import { ViolationError } from "./violation.ts";
import { callMember } from "./translate.ts";
import { WatchClient } from "./watch-clients.ts";
import { ALL_KEYS, LONG_LEASE_SECONDS, Workload } from "./workload.ts";

export interface SeedReport {
  readonly seed: number;
  readonly plan: SeedPlan;
  readonly traceHash: string;
  readonly counts: Readonly<Record<string, number>>;
  /** Simulated time in milliseconds. */
  readonly worldMs: number;
  readonly events: number;
  readonly violation:
    | { readonly rule: string; readonly text: string; readonly log: string }
    | undefined;
  readonly history: History;
}

/** Local time in which a cluster must recover after all faults have ended, in election timeouts. */
const HEAL_ELECTIONS = 60;
/** ... plus this time for pending calls and for reading files. */
const HEAL_MS = 30_000;
/** Time after which all messages of a clogged link have arrived. */
const LATE_MS = 6_000;
/** Time in which a machine works off what has waited for it, such as a change of the members. */
const BACKLOG_MS = 500;
/** Additional time until an expired lease ends when there are no faults. */
const LEASES_MS = 5_000;
/** Time in which slow watchers must catch up. */
const WATCHERS_MS = 2_000;
const READERS = 3;
/** Time to live of leases that are granted in order to be requested. */
const GRANTED_SECONDS = 3;
/** Habits of a client that calls only on request. */
const NO_HABITS = {
  readsOnly: true,
  pauseMsMax: 0,
  timeoutMsMin: 0,
  timeoutMsMax: 0,
  lossOneIn: 0,
  moveOneIn: 0,
};
const READERS_PAUSE_MS = 40;
const READERS_AFTER_SNAPSHOT_MS = 300;
/**
 * Time without a newly applied entry after which all requests of clients that gave up have arrived
 * or are lost.
 */
const QUIET_MS = 2_000;

export async function runSeed(seed: number, options: SwarmOptions = {}): Promise<SeedReport> {
  const run = new SeedRun(seed, options);
  return run.run();
}

/** Clock rates differ as the plan says, and more with some faults. */
function witnessOptionsOf({
  options,
  driftMax,
  faults,
  links,
  starves,
}: SeedPlan): StateWitnessOptions {
  return {
    electionMs: options.electionMs!,
    rateMax: 1 + Math.max(driftMax / 1000, faults.includes("clock-skew") ? 0.05 : 0),
    // A leader notices that it was deposed by heartbeats of another one, or by missing responses to
    // its own.
    messagesLinger:
      starves ||
      faults.includes("clog") ||
      links.lateOneIn > 0 ||
      links.laggards.includes(MessageType.heartbeatResponse),
  };
}

class SeedRun {
  readonly #seed: number;
  readonly #plan: SeedPlan;
  readonly #random: SeededRandom;
  readonly #scheduler = new Scheduler();
  readonly #trace = new Trace();
  readonly #counts = new Counts();
  readonly #network: SimPeerNetwork;
  readonly #cluster: Cluster;
  readonly #oracle: Oracle;
  readonly #situations: Situations;
  readonly #recorder: HistoryRecorder;
  readonly #storeLog: StoreLog;
  readonly #witness: StateWitness;
  readonly #outcomes = new OutcomeWitness();
  readonly #clients: Client[] = [];
  readonly #watchClients: WatchClient[] = [];
  /** Clients that are used when a follower's reads are delayed. */
  readonly #readers: Client[] = [];
  readonly #writers: Client[] = [];
  /** Clients that are used when a leader is paused. */
  readonly #renewers: Client[] = [];
  readonly #holders: LeaseHolder[] = [];
  readonly #lockClients: LockClients;
  readonly #renewals: SeededRandom;
  readonly #workload: Workload;
  readonly #accounts: Accounts | undefined;
  readonly #administrator: Administrator | undefined;
  readonly #operator: Operator;
  readonly #nemesis: Nemesis;
  #violation: ViolationError | undefined;

  constructor(seed: number, options: SwarmOptions) {
    this.#seed = seed;
    this.#random = new SeededRandom(seed);
    this.#renewals = this.#random.stream("renewals");
    this.#plan = drawPlan(this.#random.stream("plan"), options);
    this.#workload = new Workload(this.#plan.workload, this.#random.stream("workload"));
    const fail = (violation: ViolationError): void => {
      this.#violation ??= violation;
    };
    this.#network = new SimPeerNetwork(
      this.#scheduler,
      this.#random.stream("network"),
      this.#trace,
      this.#counts,
      {
        onSend: (from, message) => this.#oracle.onSend(from, message),
        onSnapshotStream: (from, message) => this.#oracle.onSend(from, message),
        onOpen: ({ machine: { name }, local }) => {
          const machine = this.#cluster.machineNamed(name);
          machine.memberId = local.memberId;
          this.#oracle.onReload(machine);
        },
      },
    );
    this.#network.habits = this.#plan.links;
    const environment = {
      scheduler: this.#scheduler,
      network: this.#network,
      trace: this.#trace,
      counts: this.#counts,
    };
    this.#cluster = new Cluster(
      environment,
      this.#plan,
      this.#random.stream("cluster"),
      {
        onProcessEnded: (process) => {
          this.#situations.onGone(process.machine);
          this.#witness.onProcessEnded(process);
          for (const client of this.#clients) client.processEnded(process);
          for (const client of this.#watchClients) client.processEnded(process);
        },
        onServing: ({ machine }) => this.#oracle.onReload(machine),
        onCrashing: (machine, isPowerLossAfterKill) =>
          this.#situations.onCrashing(machine, isPowerLossAfterKill),
        onCrash: (machine) => {
          this.#oracle.onCrash(machine);
          this.#outcomes.observe(machine);
        },
        onWiped: (machine) => this.#oracle.onWiped(machine),
        onDamageReported: (machine) => {
          this.#situations.reached("a member rejected its corrupted disk");
          this.#operator.begin("replace", machine);
        },
        onDiskOperation: (machine, operation) => this.#oracle.onDiskOperation(machine, operation),
        onEntriesReplaced: (machine, by) => this.#situations.onEntriesReplaced(machine, by),
        onLogLine: (machine, message, fields) => this.#onLogLine(machine, message, fields),
      },
      fail,
    );
    this.#recorder = new HistoryRecorder({ now: () => this.#scheduler.now });
    const now = (): number => this.#scheduler.now;
    this.#witness = new StateWitness(
      witnessOptionsOf(this.#plan),
      this.#recorder,
      this.#counts,
      now,
      fail,
    );
    this.#oracle = new Oracle(this.#cluster.everyMachine, now, this.#witness, fail);
    const { auth } = this.#plan;
    if (auth !== undefined) {
      this.#accounts = new Accounts();
      const random = this.#random.stream("administrator");
      this.#administrator = new Administrator(
        environment,
        this.#cluster,
        this.#accounts,
        auth.pauseMsMax,
        random,
      );
    }
    this.#operator = new Operator(
      environment,
      this.#cluster,
      this.#plan.members,
      this.#random.stream("operator"),
    );
    this.#situations = new Situations(
      environment,
      this.#cluster.everyMachine,
      () => this.#operator.changesMembers,
      (trigger, machine) => this.#nemesis.onTrigger(trigger, machine),
    );
    this.#lockClients = new LockClients(
      this.#clientEnvironment(),
      this.#random.stream("locks"),
      fail,
    );
    this.#storeLog = new StoreLog(this.#recorder, () => this.#witness.isSeeing);
    this.#nemesis = new Nemesis(
      environment,
      this.#cluster,
      this.#operator,
      this.#plan,
      this.#random.stream("nemesis"),
      {
        onLateReads: (reader, writer, until) => this.#readersMeet(reader, writer, until),
        onLeaderSlow: (leader, forMs) =>
          this.#leasesComeAndAreAskedFor(leader, this.#scheduler.now + forMs),
        onLeaderToFreeze: (leader, afterMs, forMs) => this.#renewersCome(leader, afterMs, forMs),
      },
    );
  }

  async run(): Promise<SeedReport> {
    try {
      await this.#runScenario();
    } catch (error) {
      this.#violation ??=
        error instanceof ViolationError
          ? error
          : new ViolationError("simulation", describeError(error), { cause: error });
    }
    const violation = this.#violation;
    return {
      seed: this.#seed,
      plan: this.#plan,
      traceHash: this.#trace.hash,
      counts: this.#counts.toJSON(),
      worldMs: this.#scheduler.now,
      events: this.#scheduler.ran,
      violation:
        violation === undefined
          ? undefined
          : { rule: violation.rule, text: violation.stack ?? violation.message, log: this.#log() },
      history: this.#recorder.history(),
    };
  }

  async #runScenario(): Promise<void> {
    this.#cluster.begin();
    await this.#until(
      "the new cluster serves",
      60_000,
      () => this.#cluster.serving.length === this.#plan.members,
    );
    this.#beginClients();
    this.#beginHolders();
    this.#lockClients.maybeBegin();
    this.#administrator?.begin();
    this.#nemesis.begin();
    const chaosEnd = this.#scheduler.now + this.#plan.chaosMs;
    await this.#passUntil((next) => next > chaosEnd);
    await this.#heal();
    await this.#leasesEnd();
    await this.#audit();
    await this.#watchersCatchUp();
    await this.#ends("the members stop", this.#cluster.stopAll(), HEAL_MS * 3);
    await this.#compareTables();
    this.#checkHistory();
    for (const machine of this.#cluster.machines) this.#outcomes.observe(machine);
    await this.#outcomes.check(this.#witness.state, this.#counts);
  }

  /** I11: leases, users, roles and the authentication status are identical in every member's `db`. */
  async #compareTables(): Promise<void> {
    const [first, ...others] = this.#cluster.machines.filter(
      ({ damaged }) => damaged === undefined,
    );
    if (first === undefined) return;
    const expected = await tablesOf(first);
    for (const other of others) {
      const found = await tablesOf(other);
      const bucket = [...expected.keys()].find((name) => expected.get(name) !== found.get(name));
      if (bucket === undefined) continue;
      const detail = `bucket ${bucket} of ${other.name} is ${found.get(bucket)}, of ${first.name} ${expected.get(bucket)}`;
      throw new ViolationError("equal-content", detail);
    }
  }

  #checkHistory(): void {
    const verdict = checkHistory(this.#recorder.history());
    this.#counts.add("operations of unknown outcome", verdict.outcomes.unknown);
    this.#counts.add("operations refused", verdict.outcomes.refused);
    if (verdict.kind === "undecided") this.#counts.add(`${GIVEN_UP}an undecided history`);
    if (verdict.tookEffect > 0) {
      this.#situations.reached("a request with an unknown outcome took effect");
    }
    // When the witness has lost track of the log, it is unknown which writes come from expired
    // leases: they look like writes without a request.
    const isUnexplained = ({ rule }: Violation): boolean =>
      rule === "no-unrequested-write" && !this.#witness.isSeeing;
    const first = verdict.violations.find((violation) => !isUnexplained(violation));
    if (first !== undefined) throw new ViolationError(first.rule, describeViolation(first));
    this.#witness.check(this.#holders.flatMap(({ held }) => held));
  }

  /**
   * Ends all faults: all members must be serving, all calls end, and all members have the same
   * leader and applied index.
   */
  async #heal(): Promise<void> {
    this.#nemesis.stop();
    this.#network.habits = CALM_HABITS;
    this.#cluster.heal();
    for (const client of this.#clients) client.stop();
    for (const client of this.#watchClients) client.stop();
    for (const holder of this.#holders) holder.stop();
    this.#lockClients.stop();
    this.#administrator?.stop();
    const lateUntil = Math.max(
      this.#scheduler.now + LATE_MS,
      ...this.#cluster.everyMachine.map((each) => each.heldLast + BACKLOG_MS),
    );
    await this.#passUntil((next) => next > lateUntil);
    const boundMs = this.#healMs;
    await this.#until("the operator's change ends", boundMs, () => !this.#operator.isBusy);
    await this.#ends(
      "a member is serving, and members and machines are the same",
      this.#operator.settle(),
      boundMs,
    );
    this.#cluster.endGivenUp();
    await this.#allServe();
    await this.#until(
      "all calls end",
      boundMs,
      () =>
        this.#clients.every((client) => !client.isWaiting) &&
        !this.#lockClients.isBusy &&
        this.#administrator?.isBusy !== true,
    );
    let restingSince = Number.POSITIVE_INFINITY;
    let resting = "";
    await this.#until("all members have one leader and have applied the same", boundMs, () => {
      const rest = this.#rest();
      if (rest === undefined || rest !== resting) {
        resting = rest ?? "";
        restingSince = rest === undefined ? Number.POSITIVE_INFINITY : this.#scheduler.now;
      }
      return this.#scheduler.now - restingSince > QUIET_MS;
    });
  }

  /** Maximum time for a cluster to recover after all faults. */
  get #healMs(): number {
    return HEAL_MS + HEAL_ELECTIONS * (this.#plan.options.electionMs ?? 1_000);
  }

  /**
   * A full disk is noticed late, when the log needs the segment that could not be prepared: its
   * member is then restarted.
   */
  async #allServe(): Promise<void> {
    await this.#until(
      "all members serve",
      this.#healMs,
      () => this.#cluster.serving.length === this.#cluster.machines.length,
    );
  }

  /** The leader and the last entry, if all members are serving and agree on them. */
  #rest(): string | undefined {
    const { serving, machines } = this.#cluster;
    // A member may have been replaced since all were serving.
    if (serving.length < machines.length) return undefined;
    const [first, ...others] = serving.map(({ process }) => process!.member!.observe());
    if (first === undefined || first.leader === 0n) return undefined;
    // Checkpoints of the remaining time of leases are written continuously, as long as there are
    // any.
    const last = this.#witness.lastIndexButNotes;
    const index = last ?? first.appliedIndex;
    const isThere = (applied: number): boolean =>
      last === undefined ? applied === index : applied >= index;
    const agree = [first, ...others].every(
      ({ leader, appliedIndex }) => leader === first.leader && isThere(appliedIndex),
    );
    return agree ? `${first.leader} ${index}` : undefined;
  }

  /**
   * Leases that may expire do so in time; the long ones are revoked. Then no member has a key that
   * is attached to one.
   */
  async #leasesEnd(): Promise<void> {
    const { state } = this.#witness;
    const remaining = (): LeaseLife[] =>
      this.#witness.isSeeing
        ? [...state.leases.values()].filter((life) => life.revokedAt === undefined)
        : [];
    const mayRunOut = remaining().filter(({ ttlSeconds }) => ttlSeconds < LONG_LEASE_SECONDS);
    for (const { memberName, process } of this.#cluster.machines) {
      await this.#compareLeases(memberName, process!.member!);
    }
    const longest = Math.max(0, ...mayRunOut.map(({ ttlSeconds }) => ttlSeconds));
    const boundMs = longest * 1_000 + LEASES_MS + 2 * (this.#plan.options.electionMs ?? 1_000);
    await this.#until("leases run out", boundMs, () =>
      mayRunOut.every(({ revokedAt }) => revokedAt !== undefined),
    );
    await this.#allServe();
    const { name, process } = this.#random.stream("audit").pick(this.#cluster.machines);
    const { member } = process!;
    const context = await this.#rootOn(member!);
    for (const { lease } of remaining()) {
      this.#witness.onRevocation(lease, name);
      await this.#ends(
        `lease ${lease} is revoked`,
        member!.leases.leaseRevoke({ ID: BigInt(lease) }, context),
      );
    }
  }

  /** Checks that every member has the leases that are in the log. */
  async #compareLeases(name: string, member: Member): Promise<void> {
    const alive = (): Set<string> =>
      new Set(
        [...this.#witness.state.leases.values()]
          .filter(({ revokedAt }) => revokedAt === undefined)
          .map(({ lease }) => lease),
      );
    const before = alive();
    const context = await this.#rootOn(member);
    const { ids } = await this.#ends(
      `${name} lists its leases`,
      member.leases.leaseLeases(context),
    );
    if (!this.#witness.isSeeing) return;
    const listed = new Set([...ids].map(String));
    const after = alive();
    const missing = [...after].find((lease) => before.has(lease) && !listed.has(lease));
    const surplus = [...listed].find((lease) => !before.has(lease) && !after.has(lease));
    if (missing !== undefined) {
      throw new ViolationError("equal-content", `${name} does not have lease ${missing}`);
    }
    if (surplus !== undefined) {
      throw new ViolationError("equal-content", `${name} has lease ${surplus}, which has ended`);
    }
  }

  /** Root's token for this member; none when authentication is disabled. */
  async #rootOn(member: Member): Promise<CallContext> {
    const { isSeeing, state } = this.#witness;
    if (this.#accounts === undefined || (isSeeing && !state.auth.isEnabled)) return {};
    const login = member.auth.authenticate({
      name: ROOT,
      password: this.#accounts.passwordOf(ROOT),
    });
    const context = login.then(
      ({ token }) => ({ token }),
      (error: unknown) => {
        if (!isSeeing && error instanceof CodedError && error.code === "AUTH_NOT_ENABLED") {
          return {};
        }
        throw error;
      },
    );
    return this.#ends("root gets a token", context);
  }

  /** Checks that watchers received all events that the members have applied. */
  async #watchersCatchUp(): Promise<void> {
    const until = this.#scheduler.now + WATCHERS_MS;
    await this.#passUntil((next) => next > until);
    const serving = new Set(this.#cluster.serving.map(({ process }) => process));
    for (const client of this.#watchClients) {
      client.settle((process) => serving.has(process));
      client.close();
    }
  }

  /** Reads all data from every member, as a client. */
  async #audit(): Promise<void> {
    await this.#allServe();
    const hashes: { readonly name: string; readonly text: string }[] = [];
    for (const { memberName: name, process } of this.#cluster.machines) {
      const { member, number: run } = process!;
      const context = await this.#rootOn(member!);
      const ask = async (request: Request): Promise<Response> => {
        const call = this.#recorder.call({ client: "audit", member: name, run }, request);
        const response = await this.#ends(
          `${name} responds to a ${request.kind}`,
          callMember(member!, request, context),
        );
        call.answered(response);
        return response;
      };
      await ask({ kind: "range", key: "\0", end: "\0" });
      const hash = await ask({ kind: "hash" });
      if (hash.kind === "hash") {
        hashes.push({
          name,
          text: `${hash.hash} at revision ${hash.header.revision}, compacted ${hash.compactRevision}`,
        });
      }
      if (this.#accounts !== undefined) await this.#auditRights(member!, process!, this.#accounts);
    }
    const [first, ...others] = hashes;
    const other = others.find(({ text }) => text !== first?.text);
    if (first === undefined || other === undefined) return;
    const detail = `${first.name} has ${first.text}, ${other.name} has ${other.text}`;
    throw new ViolationError("equal-content", detail);
  }

  /**
   * Checks that every member grants the same permissions to read, regardless of how it computed
   * them.
   */
  async #auditRights(member: Member, process: MemberProcess, accounts: Accounts): Promise<void> {
    for (const user of USERS) {
      const login = member.auth
        .authenticate({ name: user, password: accounts.passwordOf(user) })
        .then(
          ({ token }) => token,
          () => undefined, // the user was deleted, or authentication is disabled
        );
      const token = await this.#ends(`${user} gets a token, or none`, login);
      if (token === undefined) continue;
      const client = new Client(
        this.#clientEnvironment(),
        `audit/${user}`,
        this.#workload,
        NO_HABITS,
        this.#renewals,
        user,
      );
      for (const span of [{ key: "k0" }, { key: "k1" }, { key: "k3" }, ALL_KEYS]) {
        const read = client.readAs(
          token,
          { kind: "range", ...span, serializable: true },
          process,
          member,
        );
        await this.#ends(`${user} reads`, read);
      }
    }
  }

  /** Lets time pass until the condition is true; when that takes too long, liveness is violated. */
  async #until(what: string, boundMs: number, holds: () => boolean): Promise<void> {
    const end = this.#scheduler.now + boundMs;
    let held = false;
    await this.#passUntil((next) => {
      held = holds();
      return held || next > end;
    });
    if (!held) throw new ViolationError("liveness", `not within ${boundMs} ms: ${what}`);
  }

  /** Lets time pass until a promise of a member settles. */
  async #ends<Value>(what: string, promise: Promise<Value>, boundMs = HEAL_MS): Promise<Value> {
    let settled = false;
    const watched = promise.finally(() => {
      settled = true;
    });
    watched.catch(() => undefined); // it is awaited below
    await this.#until(what, boundMs, () => settled);
    return watched;
  }

  async #passUntil(done: (next: number) => boolean): Promise<void> {
    await this.#scheduler.run((next) => {
      const owner = this.#scheduler.lastOwner;
      if (owner instanceof MemberProcess) this.#onRest(owner);
      else if (owner instanceof Machine && owner.process !== undefined) this.#onRest(owner.process);
      if (this.#violation !== undefined) throw this.#violation;
      return done(next);
    });
  }

  #onLogLine(machine: Machine, message: string, fields: LogFields | undefined): void {
    this.#situations.onLogLine(machine, message, fields);
    if (message === "applied snapshot" && machine.process !== undefined) {
      this.#onInstalled(machine, machine.process);
    }
    if (message === "recovered v3 backend") {
      this.#oracle.onDatabaseOpen(machine, Number(fields?.["consistent-index"] ?? 0));
    } else if (message.startsWith("db is missing or older")) {
      this.#oracle.onDatabaseRebuilt(machine);
    } else if (fields?.["logger"] === "raft" && message.startsWith("newRaft ")) {
      this.#oracle.onRaftBegins(machine, message);
    }
  }

  /**
   * Reads after the installation of a snapshot reveal whether it is used: users and roles above
   * all.
   */
  #onInstalled(machine: Machine, process: MemberProcess): void {
    this.#witness.onInstalled(process);
    if (this.#accounts === undefined) return;
    const until = this.#scheduler.now + READERS_AFTER_SNAPSHOT_MS;
    this.#scheduler.after(0, undefined, () => this.#readersMeet(machine, machine, until));
  }

  /** Called after an event of this process, when its promises have settled. */
  #onRest(process: MemberProcess): void {
    // A member that stops is not checked, but it serves while it hands its leadership over.
    if (process.stopping && process.member?.observe().role !== "leader") {
      this.#witness.onProcessEnded(process);
    }
    const seen = this.#oracle.onRest(process);
    if (seen === undefined) return;
    this.#witness.onRest(process, seen);
    this.#situations.onRest(process.machine, seen.abstains);
    this.#storeLog.onRevision(process.member!, seen.revision);
  }

  /** The last log messages of all machines, by time. */
  #log(): string {
    return this.#cluster.everyMachine
      .flatMap(({ name, log }) =>
        log
          .lines()
          .map(({ at, text }) => ({ at, text: `${at.toFixed(3).padStart(12)} ${name} ${text}` })),
      )
      .sort((a, b) => a.at - b.at)
      .map(({ text }) => text)
      .join("\n");
  }

  #clientEnvironment(): ClientEnvironment {
    return {
      scheduler: this.#scheduler,
      trace: this.#trace,
      counts: this.#counts,
      recorder: this.#recorder,
      machines: this.#cluster.machines,
      witness: this.#witness,
      accounts: this.#accounts,
    };
  }

  #beginClients(): void {
    const environment = this.#clientEnvironment();
    const workload = this.#workload;
    // One of them is root, because compactions require it.
    const userOf = (at: number): string | undefined => {
      if (this.#accounts === undefined) return undefined;
      return at === 0 ? ROOT : USERS[at % USERS.length];
    };
    this.#plan.clients.forEach((habits, at) => {
      const name = `c${at + 1}`;
      const client = new Client(
        environment,
        name,
        workload,
        habits,
        this.#random.stream(`client/${name}`),
        userOf(at),
      );
      this.#clients.push(client);
      client.begin();
    });
    this.#plan.watchers.forEach((habits, at) => {
      const name = `w${at + 1}`;
      const client = new WatchClient(
        environment,
        name,
        habits,
        this.#random.stream(`watcher/${name}`),
        userOf(at),
      );
      this.#watchClients.push(client);
      client.begin();
    });
    const { crowd } = this.#plan;
    const random = this.#random.stream("crowd");
    const members = Array.from({ length: crowd.size }, (_, at) => {
      const name = `crowd${at + 1}`;
      return new Client(
        environment,
        name,
        workload,
        crowd.habits,
        this.#random.stream(`client/${name}`),
        userOf(at),
      );
    });
    this.#clients.push(...members);
    const habits = { ...crowd.habits, timeoutMsMin: 3_000, timeoutMsMax: 5_000 };
    for (let at = 0; at < READERS; at++) {
      const make = (name: string, readsOnly: boolean): Client => {
        const stream = this.#random.stream(`client/${name}${at}`);
        return new Client(
          environment,
          `${name}${at}`,
          workload,
          { ...habits, readsOnly },
          stream,
          userOf(at),
        );
      };
      this.#readers.push(make("reader", true));
      this.#writers.push(make("writer", false));
      this.#renewers.push(make("renewer", false));
    }
    this.#clients.push(...this.#readers, ...this.#writers, ...this.#renewers);
    if (crowd.size > 0) this.#crowdLater(members, random);
  }

  #beginHolders(): void {
    const { heldLeaseSeconds: ttlSeconds, members } = this.#plan;
    if (ttlSeconds === undefined) return;
    for (const machine of this.#cluster.machines) {
      const environment = { scheduler: this.#scheduler, counts: this.#counts };
      const holder = new LeaseHolder(environment, { machine, ttlSeconds, hasOthers: members > 1 });
      this.#holders.push(holder);
      void holder.run();
    }
  }

  /**
   * Until the given time some clients read from one machine, and some write through another one,
   * continuously.
   */
  #readersMeet(reader: Machine, writer: Machine, until: number): void {
    if (this.#scheduler.now > until) return;
    for (const client of this.#readers) client.callNow(reader);
    for (const client of this.#writers) client.callNow(writer);
    this.#scheduler.after(READERS_PAUSE_MS, undefined, () =>
      this.#readersMeet(reader, writer, until),
    );
  }

  /**
   * Grants leases that are longer than the leader's pause, and renews them at the leader just
   * before it continues.
   */
  #renewersCome(leader: Machine, afterMs: number, forMs: number): void {
    const ttlSeconds = Math.ceil((afterMs + forMs) / 1_000) + 1;
    for (const client of this.#renewers) {
      client.callNow(leader, { action: "grant", lease: "0", ttlSeconds });
      const delayMs = afterMs + forMs * (0.9 + (0.1 * this.#renewals.below(1024)) / 1024);
      this.#scheduler.after(delayMs, undefined, () => {
        const there = [...this.#witness.state.leases.values()].filter(
          (life) => life.revokedAt === undefined && life.ttlSeconds === ttlSeconds,
        );
        if (there.length > 0) {
          client.callNow(leader, { action: "renew", lease: this.#renewals.pick(there).lease });
        }
      });
    }
  }

  /** Grants leases on other members, and immediately requests the remaining time of the newest one. */
  #leasesComeAndAreAskedFor(leader: Machine, until: number): void {
    const others = this.#cluster.machines.filter((machine) => machine !== leader);
    if (this.#scheduler.now > until || others.length === 0) return;
    const [newest] = [...this.#witness.state.leases.values()].reverse();
    const [first, ...askers] = this.#renewers;
    first!.callNow(this.#renewals.pick(others), {
      action: "grant",
      lease: "0",
      ttlSeconds: GRANTED_SECONDS,
    });
    for (const client of askers) {
      if (newest === undefined) break;
      client.callNow(this.#renewals.pick(others), {
        action: "time",
        lease: newest.lease,
        keys: true,
      });
    }
    this.#scheduler.after(READERS_PAUSE_MS, undefined, () =>
      this.#leasesComeAndAreAskedFor(leader, until),
    );
  }

  /** The crowd calls the leader repeatedly; often the leader is disconnected at the same moment. */
  #crowdLater(members: readonly Client[], random: SeededRandom): void {
    const pauseMs = (this.#plan.crowd.pauseMsMax * random.below(1024)) / 1024;
    this.#scheduler.after(pauseMs, undefined, () => {
      const leader = this.#cluster.leader();
      if (leader !== undefined) {
        if (random.oneIn(2)) this.#nemesis.cutOff(leader);
        for (const member of members) member.callNow(leader);
      }
      this.#crowdLater(members, random);
    });
  }
}
