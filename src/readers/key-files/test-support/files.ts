/** Creates and reads key files in tests. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import type { KeyAndValue } from "../key-value.ts";
import { keysOfFile } from "../read-keys.ts";

/** Returns the values by key, both as text. */
export const textsOf = (keyValues: readonly KeyAndValue[]): Record<string, string> =>
  Object.fromEntries(
    keyValues.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]),
  );

/** Creates a temporary directory with these files, which is removed when the test ends. */
export function directoryWith(
  t: TestContext,
  files: Readonly<Record<string, string | Uint8Array>>,
): string {
  const directory = mkdtempSync(join(tmpdir(), "walnut-keys-"));
  t.after(() => rmSync(directory, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return directory;
}

/** Saves a file, and returns its keys and values as text. */
export async function read(
  t: TestContext,
  name: string,
  content: string | Uint8Array,
): Promise<Record<string, string>> {
  return textsOf(await keysOfFile(join(directoryWith(t, { [name]: content }), name)));
}
