/**
 * The stored results, with which the nightly run compares. The first line of `results.jsonl` has
 * the method, and each other a row.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT, VERSION } from "../../packaging/release.ts";
import type { Row } from "./rows.ts";

const FILE = join(PROJECT, "bench/operations/results.jsonl");

export interface Results {
  readonly machine: string;
  readonly sizes: readonly number[];
  readonly batchMs: number;
  readonly rows: readonly Row[];
}

/** @throws when there are none */
export function storedResults(): Results {
  if (!existsSync(FILE)) {
    throw new Error(`${FILE} does not exist: run 'npm run bench -- operations --write'`);
  }
  const [method, ...rows] = readFileSync(FILE, "utf8").trim().split("\n");
  return {
    ...(JSON.parse(method!) as Omit<Results, "rows">),
    rows: rows.map((line) => JSON.parse(line) as Row),
  };
}

/** Replaces the stored rows. */
export function storeResults({ rows, ...method }: Results): void {
  const rounded = (key: string, value: unknown): unknown =>
    key === "etcdMs" || key === "walnutMs" ? Number((value as number).toPrecision(4)) : value;
  const lines = [{ version: VERSION, ...method }, ...rows].map(
    (line) => `${JSON.stringify(line, rounded)}\n`,
  );
  writeFileSync(FILE, lines.join(""));
}
