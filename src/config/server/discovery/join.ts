/**
 * Registers a member in a v3 discovery service, and waits until its cluster is complete.
 *
 * This is the counterpart of etcd's `v3discovery.JoinCluster`, and logs the same messages. As in
 * etcd, a request that fails is repeated without limit. `registry.ts` explains the keys.
 */
import { backoffMs } from "../../../base/backoff.ts";
import { describeError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import {
  DiscoveryError,
  type InitialCluster,
  type Registration,
  Registry,
  type RegistryKeys,
} from "./registry.ts";

/**
 * The requests to the discovery service. A `DiscoveryError` from any of them ends the discovery.
 * After any other error, the step is repeated.
 */
export interface RegistryStore {
  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key: string): Promise<string | undefined>;
  /** Returns the keys with a prefix, and the revision at which they were read. */
  list(
    prefix: string,
  ): Promise<{ readonly registrations: readonly Registration[]; readonly revision: number }>;
  put(key: string, value: string): Promise<void>;
  /**
   * Yields the changes from a revision on. A deleted key has an empty value. The iteration ends if
   * the service cancels the watch.
   */
  watch(prefix: string, startRevision: number): AsyncIterable<Registration>;
}

interface JoinDependencies {
  readonly store: RegistryStore;
  readonly log: Log;
  /** Waits before a retry. */
  readonly pause: (ms: number) => Promise<void>;
}

/** The pause before a retry doubles with each failure, from 2 s up to 256 s. */
const BACKOFF = { firstMs: 1_000, maxMs: 256_000 };

/**
 * Registers this member, and resolves with the initial cluster when enough members have registered.
 *
 * @throws DiscoveryError
 */
export async function joinCluster(
  keys: RegistryKeys,
  dependencies: JoinDependencies,
): Promise<InitialCluster> {
  const { store, log } = dependencies;
  const { key, value } = keys.own;

  // 1. Check that the cluster is not full, so that a member which comes too late leaves no key.
  await withRetries("cluster status check", dependencies, () => readRegistry(keys, dependencies));

  // 2. Register this member.
  await withRetries("register member itself", dependencies, () => store.put(key, value));
  log.info("register member itself successfully", { memberKey: key, memberInfo: value });

  // 3. Wait for the other members.
  const registry = await withRetries("cluster status check", dependencies, () =>
    waitForMembers(keys, dependencies),
  );
  log.info("found all needed peers from discovery service", progressFields(registry));
  return registry.cluster();
}

/**
 * Reads the size of the cluster and the members that have registered so far.
 *
 * @throws DiscoveryError if the size is invalid, or the cluster is complete without this member
 */
async function readRegistry(
  keys: RegistryKeys,
  { store, log }: JoinDependencies,
): Promise<{ readonly registry: Registry; readonly revision: number }> {
  const registry = new Registry(keys, await store.get(keys.size));
  const { registrations, revision } = await store.list(keys.membersPrefix);
  for (const registration of registrations) addAndLog(registry, registration, log);
  registry.rejectIfFull();
  return { registry, revision };
}

/** Reads the registry again, and watches it until the cluster is complete. */
async function waitForMembers(
  keys: RegistryKeys,
  dependencies: JoinDependencies,
): Promise<Registry> {
  const { store, log } = dependencies;
  const { registry, revision } = await readRegistry(keys, dependencies);
  if (registry.isComplete) return registry;

  log.info("waiting for peers from discovery service", progressFields(registry));
  for await (const registration of store.watch(keys.membersPrefix, revision + 1)) {
    addAndLog(registry, registration, log);
    if (registry.isComplete) return registry;
  }
  // This happens after a compaction. The retry reads the keys again.
  throw new Error("the discovery service has canceled the watch");
}

function addAndLog(registry: Registry, registration: Registration, log: Log): void {
  const fields = { memberKey: registration.key, memberInfo: registration.value };
  const warning = registry.add(registration);
  if (warning === undefined) {
    log.info("found peer from discovery service", fields);
  } else {
    log.warn(warning, fields);
  }
}

function progressFields({ size, count }: Registry): Readonly<Record<string, number>> {
  return { clusterSize: size, "found-peers": count };
}

/** Runs a step until it succeeds or throws a `DiscoveryError`. The log shows `stepName`. */
async function withRetries<Result>(
  stepName: string,
  { log, pause }: JoinDependencies,
  runStep: () => Promise<Result>,
): Promise<Result> {
  for (let attemptCount = 1; ; attemptCount++) {
    try {
      return await runStep();
    } catch (error) {
      if (error instanceof DiscoveryError) throw error;
      const pauseMs = backoffMs(BACKOFF, attemptCount);
      log.warn("retry connecting to discovery service", {
        reason: stepName,
        backoff: `${pauseMs / 1000}s`,
        error: describeError(error),
      });
      await pause(pauseMs);
    }
  }
}
