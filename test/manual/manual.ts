/** Reads the manual of a checkout. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The texts of the README and of the pages below `docs/`, by their path from `root`. */
export function readManual(root: string): Map<string, string> {
  const pages = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`)
    .sort();
  return new Map(
    ["README.md", ...pages].map((path) => [path, readFileSync(join(root, path), "utf8")]),
  );
}
