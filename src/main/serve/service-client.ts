/**
 * Connects `joinCluster` to a real discovery service, through Walnut's own client. Only a new
 * member that uses such a service loads this file, and with it the client.
 */
import { describeError } from "../../base/errors.ts";
import { prefixRange } from "../../base/key-ranges.ts";
import type { Log } from "../../base/platform/log.ts";
import { PutRequest, RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { Client, type ClientOptions } from "../../client/client.ts";
import { isTransient, LoginError } from "../../client/errors.ts";
import { pause } from "../../client/timers.ts";
import { UnreachableError } from "../../client/unreachable.ts";
import { readTls } from "../../cli/connection/tls-files.ts";
import { proxyVariables } from "../../config/environment/proxy-variables.ts";
import { ArgumentError } from "../../config/environment/argument-error.ts";
import { joinCluster, type RegistryStore } from "../../config/server/discovery/join.ts";
import {
  type Applicant,
  DiscoveryError,
  type InitialCluster,
  type Registration,
  registryKeys,
} from "../../config/server/discovery/registry.ts";
import type { DiscoveryService } from "../../config/server/discovery/settings.ts";

/**
 * Registers the member, and returns its cluster when that is complete.
 *
 * @throws DiscoveryError, or ArgumentError for invalid TLS files
 */
export async function discoverByService(
  service: DiscoveryService,
  member: Applicant,
  log: Log,
): Promise<InitialCluster> {
  const client = new Client(await clientOptionsOf(service));
  try {
    return await joinCluster(registryKeys(service.token, member), {
      store: registryStoreOf(client),
      log: log.with({
        "discovery-token": service.token,
        "discovery-endpoints": service.endpoints.join(","),
      }),
      pause,
    });
  } finally {
    client.close();
  }
}

async function clientOptionsOf(service: DiscoveryService): Promise<ClientOptions> {
  const tls = await readTls(service.tls).catch((cause: unknown) => {
    const detail = `${describeError(cause)}: check --discovery-cert, --discovery-key and --discovery-cacert`;
    throw new ArgumentError("FLAG_INVALID", detail, { cause });
  });

  const { keepAliveMs, keepAliveTimeoutMs, user } = service;
  return {
    endpoints: service.endpoints,
    dialTimeoutMs: service.dialTimeoutMs,
    callTimeoutMs: service.requestTimeoutMs,
    proxyVariables: proxyVariables(process.env),
    ...(keepAliveMs > 0 && { keepAliveMs }),
    ...(keepAliveTimeoutMs > 0 && { keepAliveTimeoutMs }),
    ...(tls !== undefined && { tls }),
    ...(user !== undefined && { user }),
  };
}

function registryStoreOf(client: Client): RegistryStore {
  return {
    async get(key) {
      const request = RangeRequest.create({ key: Buffer.from(key) });
      const { kvs } = await client.range(request).catch(rethrowForDiscovery);
      return kvs[0] === undefined ? undefined : decodeText(kvs[0].value);
    },

    async list(prefix) {
      const request = RangeRequest.create(prefixRange(Buffer.from(prefix)));
      const { kvs, header } = await client.range(request).catch(rethrowForDiscovery);
      return { registrations: kvs.map(registrationOf), revision: header?.revision ?? 0 };
    },

    async put(key, value) {
      const request = PutRequest.create({ key: Buffer.from(key), value: Buffer.from(value) });
      await client.put(request).catch(rethrowForDiscovery);
    },

    async *watch(prefix, startRevision) {
      const range = prefixRange(Buffer.from(prefix));
      const watch = client.watch(WatchCreateRequest.create({ ...range, startRevision }));
      for await (const { events } of watch.answers()) {
        for (const { kv } of events) {
          if (kv !== undefined) yield registrationOf(kv);
        }
      }
    },
  };
}

/** Throws an error of the client in the form that tells `joinCluster` whether to retry. */
function rethrowForDiscovery(cause: unknown): never {
  // A rejected password ends the discovery, as in etcd.
  if (cause instanceof LoginError && !isTransient(cause)) {
    const advice = "check --discovery-user and --discovery-password";
    throw new DiscoveryError(cause.message, advice, { cause });
  }
  // The log line of the retry should say why the endpoint cannot be reached.
  if (cause instanceof UnreachableError) throw new Error(cause.reason, { cause });
  throw cause;
}

function registrationOf({ key, value, createRevision }: KeyValue): Registration {
  return { key: decodeText(key).trim(), value: decodeText(value).trim(), createRevision };
}

function decodeText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
