import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog } from "../../../base/platform/log.ts";
import { joinCluster, type RegistryStore } from "./join.ts";
import { registryKeys, type InitialCluster, type Registration } from "./registry.ts";

const KEYS = registryKeys("t", { name: "me", peerUrls: ["http://me:1"] });

/** A service in memory. `later` are the changes that a watch receives, one list for each watch. */
class Service implements RegistryStore {
  readonly registrations = new Map<string, Registration>();
  readonly pauses: number[] = [];
  readonly failures = { get: 0, put: 0 };
  later: (readonly [id: string, value: string])[][] = [];
  readonly #size: string | undefined;
  #revision = 1;

  constructor(size: string | undefined, members: Readonly<Record<string, string>> = {}) {
    this.#size = size;
    for (const [id, value] of Object.entries(members)) this.register(id, value);
  }

  register(id: string, value: string): Registration {
    const key = id.startsWith("/") ? id : `${KEYS.membersPrefix}/${id}`;
    const registration = {
      key,
      value,
      createRevision: this.registrations.get(key)?.createRevision ?? this.#revision + 1,
    };
    this.#revision++;
    this.registrations.set(key, registration);
    return registration;
  }

  get(): Promise<string | undefined> {
    return this.failures.get-- > 0
      ? Promise.reject(new Error("unavailable"))
      : Promise.resolve(this.#size);
  }

  list(): ReturnType<RegistryStore["list"]> {
    const registrations = [...this.registrations.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    return Promise.resolve({ registrations, revision: this.#revision });
  }

  put(key: string, value: string): Promise<void> {
    if (this.failures.put-- > 0) return Promise.reject(new Error("unavailable"));
    this.register(key, value);
    return Promise.resolve();
  }

  async *watch(_prefix: string, startRevision: number): AsyncGenerator<Registration> {
    if (startRevision !== this.#revision + 1) return;
    for (const [id, value] of this.later.shift() ?? []) {
      yield await Promise.resolve(this.register(id, value));
    }
  }

  join(): Promise<InitialCluster> {
    const pause = (ms: number): Promise<void> => {
      assert.ok(this.pauses.push(ms / 1000) < 20, "the discovery does not end");
      return Promise.resolve();
    };
    return joinCluster(KEYS, { store: this, log: silentLog, pause });
  }
}

const fails = (service: Service, detail: RegExp): Promise<void> =>
  assert.rejects(service.join(), { code: "DISCOVERY_FAILED", detail });

test("the keys are etcd's", () => {
  // The ID of the member that `etcd` starts without flags.
  const { size, own } = registryKeys("etcd-cluster", {
    name: "default",
    peerUrls: ["http://localhost:2380"],
  });
  assert.equal(size, "/_etcd/registry/etcd-cluster/_config/size");
  assert.deepEqual(own, {
    key: "/_etcd/registry/etcd-cluster/members/8e9e05c52164694d",
    value: "default=http://localhost:2380",
  });
  const other = registryKeys("/a//b/", { name: "m", peerUrls: ["http://z:1", "http://a:1"] });
  assert.equal(other.membersPrefix, "/_etcd/registry/a/b/members");
  assert.equal(other.own.value, "m=http://a:1,m=http://z:1");
});

test("a member waits for the others, and skips invalid, changed and deleted keys", async () => {
  const service = new Service("3", { z: "z=http://z:1,z=http://z:2", junk: "junk" });
  service.later = [
    [
      ["z", "y=http://y:1"],
      ["z", ""],
      ["a", "a=http://a:1"],
      ["b", "b=http://b:1"],
    ],
  ];
  assert.deepEqual(
    [...(await service.join())],
    [
      ["z", ["http://z:1", "http://z:2"]],
      ["me", ["http://me:1"]],
      ["a", ["http://a:1"]],
    ],
  );
  assert.deepEqual(service.pauses, []);
});

test("the first members by revision form the cluster; one of them may register again", async () => {
  const service = new Service("2", {
    z: "z=http://z:1",
    [KEYS.own.key]: KEYS.own.value,
    a: "a=http://a:1",
  });
  assert.deepEqual([...(await service.join()).keys()], ["z", "me"]);
});

test("a member that comes too late is rejected, and leaves no key", async () => {
  const service = new Service("1", { z: "z=http://z:1" });
  await fails(service, /^failed to join discovery cluster \(discovery: cluster is full\)/);
  assert.equal(service.registrations.size, 1);
});

test("a member that loses the last place while it registers is rejected", async () => {
  const service = new Service("1");
  const put = service.put.bind(service);
  service.put = (key, value) => {
    service.register("z", "z=http://z:1");
    return put(key, value);
  };
  await fails(service, /cluster is full/);
});

test("the size must be a positive number", async () => {
  await fails(new Service(undefined), /size key not found.*\/_etcd\/registry\/t\/_config\/size/);
  for (const size of ["", "0", "-1", "1.0", " 1", "0x1", "9".repeat(19)]) {
    await fails(new Service(size), /size key is bad/);
  }
  assert.equal((await new Service("+01").join()).size, 1);
});

test("members that cannot be told apart, and invalid URLs, are rejected", async () => {
  await fails(new Service("2", { z: "me=http://z:1" }), /duplicate name.*"me"/);
  await fails(
    new Service("2", { z: "z=http://z:1,z=http://me:1" }),
    /duplicate url.*http:\/\/me:1/,
  );
  await fails(new Service("2", { z: "z=z:1" }), /invalid peer URL.*"z:1" in .*members\/z/);
  const service = new Service("1");
  service.put = (key) => Promise.resolve(void service.register(key, "twin=http://me:1"));
  await fails(service, /duplicate id/);
});

test("the pause before a retry doubles up to 256 s, and starts again after a success", async () => {
  const service = new Service("1");
  Object.assign(service.failures, { get: 9, put: 2 });
  assert.equal((await service.join()).size, 1);
  assert.deepEqual(service.pauses, [2, 4, 8, 16, 32, 64, 128, 256, 256, 2, 4]);
});

test("after a canceled watch the keys are read again", async () => {
  const service = new Service("3");
  service.later = [[["a", "a=http://a:1"]], [["b", "b=http://b:1"]]];
  assert.deepEqual([...(await service.join()).keys()], ["me", "a", "b"]);
  assert.deepEqual(service.pauses, [2]);
});
