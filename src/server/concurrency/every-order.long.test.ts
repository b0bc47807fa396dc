/**
 * Two callers and two members, in every order of their steps. A calls at one member and repeats at
 * the other; B calls once. A's calls can be canceled at any time, and a caller that holds the name
 * can release it. To A, a cancel of B would look like a release.
 *
 * A request's effect and its answer are one step. Only a cancel could tell them apart, and a
 * request also takes effect after a cancel.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../base/errors.ts";
import { bytesFromLatin1 } from "../../base/binary/text.ts";
import type { CallContext } from "../member/contract.ts";
import { Elections } from "./elections.ts";
import { Locks } from "./locks.ts";
import { type Pending, runningCall, SteppedLog } from "./test-support/stepped-log.ts";

const name = bytesFromLatin1("n");

interface Services {
  readonly locks: Locks;
  readonly elections: Elections;
}

type Release = (context: CallContext) => Promise<unknown>;
type Acquire = (services: Services, lease: bigint, context: CallContext) => Promise<Release>;
type Step = readonly [label: string, take: () => void];

const lock: Acquire = async ({ locks }, lease, context) => {
  const { key } = await locks.lock({ name, lease }, context);
  return (context) => locks.unlock(key, context);
};

function campaign(value: string): Acquire {
  return async ({ elections }, lease, context) => {
    const { leader } = await elections.campaign(
      { name, lease, value: bytesFromLatin1(value) },
      context,
    );
    return (context) => elections.resign(leader, context);
  };
}

interface Caller {
  readonly lease: bigint;
  state: "asks" | "holds" | "has released";
  release?: Release;
}

/**
 * A call starts with the run. That loses no order, because its first request can take effect at any
 * later time.
 */
class Call {
  readonly label: string;
  readonly caller: Caller;
  readonly controller = new AbortController();
  /** Everything that it has been told, which determines what it does next. */
  inputs: unknown[] = [];
  hasEnded = false;
  wasCanceledWaiting = false;
  /** Whether another call of its caller has sent a transaction to the log since its own first one. */
  isDisturbed = false;

  constructor(label: string, caller: Caller) {
    this.label = label;
    this.caller = caller;
  }
}

class Run {
  readonly #log = new SteppedLog();
  readonly #callers: Caller[] = [1n, 2n].map((lease) => ({ lease, state: "asks" }));
  readonly #calls: Call[] = [];
  #fault: string | undefined;

  constructor(first: Acquire, repeat: Acquire) {
    const [one, other] = [this.#log.member(), this.#log.member()].map((member) => ({
      locks: new Locks(member),
      elections: new Elections(member),
    }));
    const [a, b] = this.#callers;
    void this.#start(new Call("A1", a!), first, one!);
    void this.#start(new Call("A2", a!), repeat, other!);
    void this.#start(new Call("B", b!), first, other!);
  }

  /** Runs with the same state have the same future. */
  get state(): string {
    const calls = this.#calls.map((call) =>
      call.hasEnded ? call.wasCanceledWaiting : [call.inputs, call.isDisturbed],
    );
    const pending = [...this.#log.pending].map(({ call }) => call).sort();
    return JSON.stringify([
      this.#log.state,
      this.#callers.map(({ state }) => state),
      calls,
      pending,
    ]);
  }

  get fault(): string | undefined {
    const holders = this.#callers.filter(({ state }) => state === "holds");
    if (holders.length > 1) return "both callers hold the name";
    if (holders.some((holder) => !this.#hasKey(holder))) return "the key of the holder is gone";
    return this.#fault;
  }

  *steps(): Generator<Step> {
    for (const pending of this.#log.pending) {
      // A's calls are interchangeable. A1 names the one that reaches the log first, which may be
      // the repeat.
      if (pending.call === "A2" && this.#calls[0]!.inputs.every((input) => input === "canceled")) {
        continue;
      }
      if (pending.isReady()) {
        yield [`${pending.call}: ${pending.kind}`, () => this.#finish(pending)];
      }
    }
    for (const call of this.#callsOf(this.#callers[0]!)) {
      if (!call.hasEnded && !call.controller.signal.aborted) {
        yield [`${call.label} is canceled`, () => this.#cancel(call)];
      }
    }
    for (const caller of this.#callers) {
      if (caller.state === "holds") {
        yield [`lease ${caller.lease} releases`, () => this.#release(caller)];
      }
    }
  }

  async #start(call: Call, acquire: Acquire, services: Services): Promise<void> {
    const {
      caller,
      label,
      controller: { signal },
    } = call;
    this.#calls.push(call);
    try {
      const release = await runningCall.run(label, acquire, services, caller.lease, { signal });
      if (!signal.aborted && caller.state === "asks") {
        Object.assign(caller, { state: "holds", release });
      }
    } catch (error) {
      if (!(error instanceof CodedError)) this.#fault = String(error);
    }
    call.hasEnded = true;
    if (call.wasCanceledWaiting && this.#hasKey(caller)) {
      const allHaveLeft = this.#callsOf(caller).every(
        (each) => each.hasEnded && each.wasCanceledWaiting,
      );
      if (allHaveLeft || !call.isDisturbed) {
        this.#fault = `${label} was canceled while it waited, but its key is left`;
      }
    }
  }

  #finish({ call: label, kind, finish }: Pending): void {
    const call = this.#calls.find((each) => each.label === label)!;
    call.inputs.push(finish());
    if (kind !== "txn") return;
    for (const other of this.#callsOf(call.caller)) {
      other.isDisturbed ||= other !== call && other.inputs.length > 0;
    }
  }

  #cancel(call: Call): void {
    call.wasCanceledWaiting = [...this.#log.pending].some(
      (each) => each.call === call.label && each.kind !== "txn",
    );
    call.inputs.push("canceled");
    call.controller.abort("canceled");
  }

  /** Takes effect at once: a caller that holds the name until then is the harder case. */
  #release(caller: Caller): void {
    caller.state = "has released";
    void runningCall.run("release", caller.release!, {});
    [...this.#log.pending].find(({ call }) => call === "release")!.finish();
  }

  #callsOf(caller: Caller): Call[] {
    return this.#calls.filter((call) => call.caller === caller);
  }

  #hasKey({ lease }: Caller): boolean {
    return this.#log.keys.some(({ key }) => key === `n/${lease}`);
  }
}

/** Resolves when no other promise can make progress. */
const settled = (): Promise<void> =>
  new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));

/**
 * A depth-first search. A run cannot be copied, so each branch repeats the steps before it. @returns
 * the number of states
 */
async function explore(first: Acquire, repeat: Acquire): Promise<number> {
  const seen = new Set<string>();
  const branches: string[][] = [[]];
  for (let path = branches.pop(); path !== undefined; path = branches.pop()) {
    const run = new Run(first, repeat);
    for (let at = 0; ; at++) {
      await settled();
      const steps = new Map(run.steps());
      if (at === path.length) {
        const { fault, state } = run;
        if (fault !== undefined) assert.fail([`${fault}, after:`, ...path].join("\n"));
        const [next, ...others] = steps.keys();
        if (next === undefined || seen.has(state)) break;
        seen.add(state);
        for (const other of others) branches.push([...path, other]);
        path.push(next);
      }
      steps.get(path[at]!)!();
    }
  }
  return seen.size;
}

for (const [title, first, repeat] of [
  ["Lock", lock, lock],
  ["Campaign", campaign("one"), campaign("one")],
  ["Campaign with two values", campaign("one"), campaign("other")],
] as const) {
  test(`${title}, in every order: one caller holds, its key exists, and a canceled waiter leaves no key`, async (t) => {
    const states = await explore(first, repeat);
    t.diagnostic(`${states} states`);
    assert.ok(states > 500);
  });
}
