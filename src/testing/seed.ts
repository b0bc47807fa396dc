/** Reads the option `seed`, and writes its keys into a new server or cluster. */
import { fileURLToPath } from "node:url";
import { escapeLine } from "../base/display/control-characters.ts";
import { describeError } from "../base/errors.ts";
import { PutRequest } from "../base/proto/generated/etcdserverpb/kv.ts";
import type { Member } from "../server/member/member.ts";
import type { StartEtcdOptions } from "./options.ts";

interface SeedKeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export type Seed = readonly SeedKeyValue[];

/** This is far below the number of waiting requests at which a member rejects further requests. */
const CONCURRENT_PUTS_MAX = 500;

/**
 * Returns the key-values of an object, or of the file or directory that a path or URL names.
 *
 * @throws TypeError for a value that cannot be stored, KeyFileError for a file that cannot be read
 */
export async function readSeed(seed: StartEtcdOptions["seed"]): Promise<Seed> {
  if (seed === undefined) return [];
  // The imports are dynamic, because most tests have no seed and need no YAML parser.
  const { keysOfFile } = await import("../readers/key-files/read-keys.ts");
  const { keysOfObject } = await import("../readers/key-files/key-object.ts");

  if (typeof seed === "string") {
    return keysOfFile(seed.startsWith("file://") ? fileURLToPath(seed) : seed);
  }
  // `instanceof` would fail under Jest, where a test has a `URL` class of its own.
  const isUrl = Object.prototype.toString.call(seed) === "[object URL]";
  if (isUrl) return keysOfFile(fileURLToPath(String(seed.href)));
  if (typeof seed !== "object" || seed === null) {
    throw new TypeError("seed: give an object of keys, or the path of a file");
  }
  return keysOfObject(seed);
}

/**
 * Writes the keys in their order, each in a revision of its own.
 *
 * @throws RangeError if the member rejects a key
 */
export async function writeSeed(member: Member, seed: Seed): Promise<void> {
  for (let start = 0; start < seed.length; start += CONCURRENT_PUTS_MAX) {
    const batch = seed.slice(start, start + CONCURRENT_PUTS_MAX);
    await Promise.all(batch.map((keyValue) => put(member, keyValue)));
  }
}

async function put(member: Member, { key, value }: SeedKeyValue): Promise<void> {
  try {
    await member.writes.put({ ...PutRequest.create(), key, value });
  } catch (error) {
    const keyText = escapeLine(Buffer.from(key).toString());
    const message = `seed: cannot write ${keyText}: ${describeError(error)}`;
    throw new RangeError(message, { cause: error });
  }
}
