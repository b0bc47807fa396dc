/** Runs the system's tools without blocking: this process also answers the pods' DNS queries. */
import assert from "node:assert/strict";
import { run } from "../../support/tools.js";

/** @returns the standard output @throws if the tool fails */
export async function system(tool: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(tool, args);
  assert.equal(code, 0, `${tool} ${args.join(" ")}: ${stderr}`);
  return stdout;
}
