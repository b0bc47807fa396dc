/**
 * `npm run bench -- codec`: the speed of a backup's compression and encryption, and their memory. Rates are MB of input for each second of
 * processor time, so other work on the machine changes them little. `--megabytes N` sets the size of the large object.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { openCodec } from "../src/backup/continuous/node/codec/codec.js";

const SMALL = { bytes: 100_000, count: 100 };

const { values } = parseArgs({ options: { megabytes: { type: "string", default: "256" } } });
const megabytes = Number(values.megabytes);
const hash = (text: string): Buffer => createHash("sha512").update(text).digest();
const record = (index: number): string =>
  JSON.stringify({
    kind: "Pod",
    metadata: { name: `web-${index}`, namespace: "default", uid: hash(`${index}`).toString("hex", 0, 16) },
    spec: { containers: [{ name: "web", image: "web:1.2", ports: [{ containerPort: 8000 + (index % 100) }] }] },
    status: { phase: "Running", containerID: hash(`c${index}`).toString("hex", 0, 32) },
  });
/** One MB of each: gzip looks back only 32 KiB, so repeating it changes nothing. */
const SAMPLES = {
  JSON: Buffer.from(Array.from({ length: 4000 }, (_, index) => record(index)).join("")).subarray(0, 1e6),
  random: Buffer.concat(Array.from({ length: 15_625 }, (_, index) => hash(`${index}`))),
};

async function processorSeconds(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}

async function drain(parts: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const _ of parts);
}

const folder = mkdtempSync(join(tmpdir(), "walnut-bench-"));
try {
  const identity = await generateX25519Identity();
  writeFileSync(join(folder, "key"), identity);
  const codecs = {
    gzip: await openCodec([], undefined),
    "gzip, age": await openCodec([await identityToRecipient(identity)], join(folder, "key")),
  };
  const rows = [];
  for (const [steps, codec] of Object.entries(codecs)) {
    for (const [data, sample] of Object.entries(SAMPLES)) {
      const file = await open(join(folder, "object"), "w+");
      const packing = await processorSeconds(async () => {
        for await (const part of codec.pack(Array<Buffer>(megabytes).fill(sample))) await file.write(part);
      });
      const { size } = await file.stat();
      const unpacking = await processorSeconds(() =>
        drain(codec.unpack(file.createReadStream({ start: 0 }), codec.encrypts)),
      );
      const small = await processorSeconds(async () => {
        for (let count = 0; count < SMALL.count; count++) await drain(codec.pack([sample.subarray(0, SMALL.bytes)]));
      });
      rows.push({
        steps,
        data,
        "size, %": Math.round(size / megabytes / 1e4),
        "pack, MB/s": Math.round(megabytes / packing),
        "unpack, MB/s": Math.round(megabytes / unpacking),
        "pack 100 kB, ms": Number(((1000 * small) / SMALL.count).toFixed(1)),
      });
    }
  }
  console.table(rows);
  console.log(`most resident memory: ${Math.round(process.resourceUsage().maxRSS / 1000)} MB`);
} finally {
  rmSync(folder, { recursive: true });
}
