/** The names of the services and their pods, for IPv4. No query is passed on. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { GATEWAY } from "./network.js";
import { DOMAIN, type Objects } from "./objects.js";

/** The resolver's settings, as in a pod. */
export const RESOLV_CONF = `nameserver ${GATEWAY}\nsearch ${DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n`;

const HEADER_BYTES = 12;
const TYPE_A = 1;
const FLAGS = { found: 0x8580, noSuchName: 0x8583 };
/** A pointer to the name of the question, the type A, the class IN, no time to live, and the length of an address. */
const RECORD_START = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4];

/** @param cacheMs for which an answer is repeated, also that a name does not exist, as CoreDNS does */
export async function serveDns(objects: Objects, cacheMs: number): Promise<void> {
  const cache = new Map<string, { readonly addresses: readonly string[]; readonly until: number }>();
  const resolve = (name: string): readonly string[] => {
    const now = performance.now();
    if ((cache.get(name)?.until ?? 0) < now)
      cache.set(name, { addresses: addressesOf(objects, name), until: now + cacheMs });
    return cache.get(name)!.addresses;
  };
  const socket = createSocket("udp4", (query, from) => socket.send(respond(query, resolve), from.port, from.address));
  await once(socket.bind(53, GATEWAY), "listening");
}

function addressesOf(objects: Objects, name: string): string[] {
  return [...objects.services].flatMap(([service, { spec }]) => {
    const own = `${service}.${DOMAIN}`;
    if (spec.clusterIP !== "None") return name === own ? [spec.clusterIP] : [];
    return objects
      .backendsOf(service)
      .filter(({ hostname }) => name === own || name === `${hostname}.${own}`)
      .map(({ address }) => address);
  });
}

function respond(query: Buffer, resolve: (name: string) => readonly string[]): Buffer {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString("latin1", at + 1, at + 1 + query[at]!));
  const addresses = resolve(labels.join(".").toLowerCase());
  const records = query.readUInt16BE(at + 1) === TYPE_A ? addresses : [];
  const header = Buffer.alloc(HEADER_BYTES);
  const fields = [query.readUInt16BE(0), addresses.length > 0 ? FLAGS.found : FLAGS.noSuchName, 1, records.length];
  fields.forEach((field, index) => header.writeUInt16BE(field, 2 * index));
  return Buffer.concat([
    header,
    query.subarray(HEADER_BYTES, at + 5),
    ...records.map((address) => Buffer.from([...RECORD_START, ...address.split(".").map(Number)])),
  ]);
}
