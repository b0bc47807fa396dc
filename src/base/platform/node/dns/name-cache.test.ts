import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../../../../sim/clock.ts";
import { DIRECT_AFTER_MS, LAST_RESULT_AFTER_MS, NameCache } from "./name-cache.ts";

type Source = "system" | "direct";

/** A cache whose lookups end when the test says so. */
class Names {
  readonly clock = new SimClock();
  readonly #pending: { readonly key: string; readonly end: (response: string) => void }[] = [];
  readonly #cache = new NameCache(
    { system: (name) => this.#ask("system", name), direct: (name) => this.#ask("direct", name) },
    this.clock,
  );

  #ask(source: Source, name: string): Promise<string[]> {
    return new Promise((resolve, reject) => {
      const end = (response: string): void =>
        response.startsWith("E")
          ? reject(Object.assign(new Error(response), { code: response }))
          : resolve([response]);
      this.#pending.push({ key: `${source} ${name}`, end });
    });
  }

  get inFlight(): string[] {
    return this.#pending.map(({ key }) => key);
  }

  /** `result` becomes the address, or the code of the error. */
  lookUp(name: string, mayBeOld = true): { result?: string } {
    const call: { result?: string } = {};
    this.#cache.lookUp(name, mayBeOld).then(
      (found) => {
        call.result = found.join();
      },
      (error: Error) => {
        call.result = error.message;
      },
    );
    return call;
  }

  /** @param response an address, or the code of an error */
  async respond(source: Source, name: string, response: string): Promise<void> {
    const at = this.inFlight.indexOf(`${source} ${name}`);
    assert.notEqual(at, -1, `${source} is not looking up ${name}`);
    this.#pending.splice(at, 1)[0]!.end(response);
    await this.pass(1);
  }

  async pass(ms: number): Promise<void> {
    await this.clock.run(ms);
    await new Promise(setImmediate);
  }

  /** The result of a lookup that the system resolves at once. */
  async resultOf(name: string, response: string): Promise<string | undefined> {
    const call = this.lookUp(name);
    await this.respond("system", name, response);
    return call.result;
  }
}

test("a name that moves is followed at once, and a quick response leaves nothing behind", async () => {
  const names = new Names();
  assert.equal(await names.resultOf("a", "10.0.0.1"), "10.0.0.1");
  assert.equal(await names.resultOf("a", "10.0.0.2"), "10.0.0.2");
  assert.deepEqual([names.inFlight, names.clock.timers], [[], 0]);
});

test("callers share one lookup of each source", async () => {
  const names = new Names();
  const calls = [];
  for (let i = 0; i < 5; i++) {
    calls.push(names.lookUp("a"));
    await names.pass(2_000);
  }
  assert.deepEqual(names.inFlight, ["system a", "direct a"]);
  await names.respond("system", "a", "10.0.0.1");
  assert.deepEqual(new Set(calls.map(({ result }) => result)), new Set(["10.0.0.1"]));
});

test("while lookups are slow, the last response is used and the late one is kept", async () => {
  const names = new Names();
  await names.resultOf("a", "10.0.0.1");
  for (const [used, late] of [
    ["10.0.0.1", "10.0.0.2"],
    ["10.0.0.2", "10.0.0.3"],
  ] as const) {
    const call = names.lookUp("a");
    await names.pass(LAST_RESULT_AFTER_MS);
    assert.equal(call.result, used);
    await names.respond("system", "a", late);
  }
});

test("the last response outlasts a failure of DNS, but not the end of the name", async () => {
  const names = new Names();
  await names.resultOf("a", "10.0.0.1");
  assert.equal(await names.resultOf("a", "EAI_AGAIN"), "10.0.0.1");
  assert.equal(await names.resultOf("a", "ENOTFOUND"), "ENOTFOUND");
  assert.equal(await names.resultOf("a", "EAI_AGAIN"), "EAI_AGAIN");
});

test("a direct lookup finds a name while the system's hangs, whose older response then changes nothing", async () => {
  const names = new Names();
  const first = names.lookUp("a");
  await names.pass(DIRECT_AFTER_MS);
  await names.respond("direct", "a", "ENOTFOUND");
  assert.equal(first.result, undefined);
  const second = names.lookUp("a");
  await names.pass(DIRECT_AFTER_MS);
  await names.respond("direct", "a", "10.0.0.2");
  assert.equal(second.result, "10.0.0.2");
  await names.respond("system", "a", "10.0.0.1");
  assert.equal(await names.resultOf("a", "EAI_AGAIN"), "10.0.0.2");
});

test("names that got no response share one thread, and do not delay another name", async () => {
  const names = new Names();
  const dead = ["a", "b", "c"];
  const ofSystem = (): string[] => names.inFlight.filter((key) => key.startsWith("system"));
  for (const name of dead) names.lookUp(name);
  await names.pass(10_000);
  for (const name of dead) await names.respond("system", name, "EAI_AGAIN");
  for (const name of dead) names.lookUp(name);
  assert.equal(await names.resultOf("healthy", "10.0.0.1"), "10.0.0.1");
  assert.deepEqual(ofSystem(), ["system a"]);
  await names.respond("system", "a", "10.0.0.2");
  names.lookUp("a");
  assert.deepEqual(ofSystem(), ["system b", "system a"]);
});

test("a caller that cannot check whom it reaches never gets a kept response", async () => {
  const names = new Names();
  await names.resultOf("m1", "10.0.0.1");
  const slow = names.lookUp("m1", false);
  await names.pass(10 * LAST_RESULT_AFTER_MS);
  assert.equal(slow.result, undefined);
  await names.respond("system", "m1", "10.0.0.2");
  assert.equal(slow.result, "10.0.0.2");
  const failed = names.lookUp("m1", false);
  await names.respond("system", "m1", "EAI_AGAIN");
  assert.equal(failed.result, "EAI_AGAIN");
});
