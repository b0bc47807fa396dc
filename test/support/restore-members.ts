/** Restores several members as the manual says: the first restore prints the flags for all. */
import assert from "node:assert/strict";
import type { Output } from "./tools.ts";

/** Runs `snapshot restore` for one member, with additional flags. */
type Restore = (flags: readonly string[]) => Promise<Pick<Output, "code" | "stderr">>;

/** Returns the flags with which the error of a restore ends. */
export function printedBumpFlags(stderr: string): string[] {
  const flags = /^Error: nothing was restored.*: (--bump-revision=.*)$/m.exec(stderr)?.[1];
  assert.ok(flags !== undefined, stderr);
  return flags.split(" ");
}

export async function restoreMembers(restores: readonly Restore[]): Promise<void> {
  const flags = restores.length === 1 ? [] : printedBumpFlags((await restores[0]!([])).stderr);
  for (const restore of restores) {
    const { code, stderr } = await restore(flags);
    assert.equal(code, 0, stderr);
  }
}
