/** Calls as the API server of Kubernetes sends them, with the project's own client. */
import { Client, type RequestOp, RangeRequest, TxnRequest } from "../../src/client/index.js";
import { Compare, Compare_CompareResult, Compare_CompareTarget, PutRequest } from "../../src/base/proto/index.js";
import { Histogram } from "../load/histogram.js";

/** A usual size of an object. */
const OBJECT_BYTES = 2048;
const PAGE_OBJECTS = 500;
const CONNECTIONS = 10;
const CALL_TIMEOUT_MS = 30_000;
const PREFIX = "/registry/pods/default/";
const AFTER_PREFIX = Buffer.from("/registry/pods/default0");

const keyOf = (number: number): Buffer => Buffer.from(`${PREFIX}pod-${String(number).padStart(8, "0")}`);

/** Bytes that do not compress, and are the same in each run. */
function objectBytes(): Uint8Array {
  let state = 1;
  return Uint8Array.from({ length: OBJECT_BYTES }, () => (state = (state * 48_271) % 0x7fff_ffff) & 0xff);
}

export interface Speed {
  readonly perSecond: number;
  readonly p99Ms: number;
}

export class ApiServer {
  readonly #clients: readonly Client[];
  readonly #value = objectBytes();
  #created = 0;

  /** @param address host and port of a server */
  constructor(address: string) {
    const options = { endpoints: [address], dialTimeoutMs: 5_000, callTimeoutMs: CALL_TIMEOUT_MS };
    this.#clients = Array.from({ length: CONNECTIONS }, () => new Client(options));
  }

  /** Creates this many new objects, `inFlight` at a time. @throws when one existed */
  async create(count: number, inFlight: number): Promise<Speed> {
    const times = new Histogram();
    const end = this.#created + count;
    const began = performance.now();
    const work = async (client: Client): Promise<void> => {
      while (this.#created < end) {
        const sent = performance.now();
        await this.#createOne(client, this.#created++);
        times.record(performance.now() - sent);
      }
    };
    await Promise.all(Array.from({ length: inFlight }, (_, i) => work(this.#clients[i % CONNECTIONS]!)));
    return { perSecond: (count / (performance.now() - began)) * 1000, p99Ms: times.percentileMs(0.99) };
  }

  /** Lists all objects in pages at one revision. Returns the objects per second. @throws when one is missing */
  async list(): Promise<number> {
    const began = performance.now();
    let found = 0;
    let revision = 0;
    for (let key = Buffer.from(PREFIX); ;) {
      const request = RangeRequest.create({ key, rangeEnd: AFTER_PREFIX, limit: PAGE_OBJECTS, revision });
      const { header, kvs, more } = await this.#clients[0]!.range(request);
      found += kvs.length;
      if (!more) break;
      revision ||= header!.revision;
      key = Buffer.concat([kvs.at(-1)!.key, Buffer.alloc(1)]);
    }
    if (found !== this.#created) throw new Error(`${found} of ${this.#created} objects are listed`);
    return (found / (performance.now() - began)) * 1000;
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #createOne(client: Client, number: number): Promise<void> {
    const key = keyOf(number);
    const isNew = Compare.create({
      target: Compare_CompareTarget.MOD,
      result: Compare_CompareResult.EQUAL,
      key,
      targetUnion: { $case: "modRevision", value: 0 },
    });
    const put: RequestOp = {
      request: { $case: "requestPut", value: PutRequest.create({ key, value: this.#value }) },
    };
    const get: RequestOp = { request: { $case: "requestRange", value: RangeRequest.create({ key }) } };
    const { succeeded } = await client.txn(TxnRequest.create({ compare: [isNew], success: [put], failure: [get] }));
    if (!succeeded) throw new Error(`object ${number} exists already`);
  }
}
