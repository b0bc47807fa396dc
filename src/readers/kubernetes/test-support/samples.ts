/**
 * Objects that Kubernetes' own code wrote, with the JSON that its API shows. See
 * `test/samples/kubernetes/README.md`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { JsonObject } from "../json.ts";

const SAMPLES = "test/samples/kubernetes/objects.jsonl";
const PROJECT = join(import.meta.dirname, "../../../..");

export interface Sample {
  readonly key: string;
  readonly value: Uint8Array;
  readonly object: JsonObject;
}

export function readSamples(): Sample[] {
  const lines = readFileSync(join(PROJECT, SAMPLES), "utf8").trim().split("\n");
  return lines.map((line) => {
    const { key, value, object } = JSON.parse(line) as {
      key: string;
      value: string;
      object: JsonObject;
    };
    return { key, value: Uint8Array.from(Buffer.from(value, "base64")), object };
  });
}
