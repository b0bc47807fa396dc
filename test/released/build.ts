/** A built checkout of any commit. Its modules are found by the end of their path, because folders have moved between releases. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { PROJECT, serverNamed, type ServerBinary } from "../support/binaries.js";
import { run } from "../support/tools.js";

export class Build {
  readonly root: string;
  readonly binary: ServerBinary;
  /** Paths below `src/`, without tests. */
  readonly #sources: readonly string[];

  /** @param root an absolute path */
  constructor(root: string) {
    this.root = root;
    this.binary = serverNamed(root);
    this.#sources = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" }).filter((path) =>
      /(?<!\.test)\.ts$/.test(path),
    );
  }

  /** Builds a commit of this repository below a temporary folder. */
  static async ofCommit(commit: string, folder: string): Promise<Build> {
    const checkout = join(folder, "checkout");
    console.log(`Building ${commit} in ${checkout}`);
    mkdirSync(checkout);
    await mustRun(PROJECT, "git", "archive", "--output", `${checkout}.tar`, commit);
    await mustRun(checkout, "tar", "-xf", `${checkout}.tar`);
    await mustRun(checkout, "npm", "ci", "--no-audit", "--no-fund");
    return new Build(checkout);
  }

  /** Whether the path of a source file ends like this. */
  has(ending: string): boolean {
    return this.#sources.some((path) => path.endsWith(ending));
  }

  /** Imports what the compiler has made of a source file. */
  load<Module>(ending: string): Promise<Module> {
    const path = this.#sources.find((each) => each.endsWith(ending));
    assert.ok(path !== undefined, `${this.root}/src has no ${ending}`);
    return import(pathToFileURL(join(this.root, "dist/src", path.replace(/ts$/, "js"))).href) as Promise<Module>;
  }

  /** The texts of the source files whose path matches. */
  sourceTexts(pattern: RegExp): string[] {
    return this.#sources
      .filter((path) => pattern.test(path))
      .map((path) => readFileSync(join(this.root, "src", path), "utf8"));
  }

  /** Runs a command of this build, and returns its output. @throws if it fails */
  walnut(...args: readonly string[]): Promise<string> {
    return mustRun(this.root, ...this.binary.command, ...args);
  }
}

/** Runs a program in a folder, and returns its output. @throws if it fails */
export async function mustRun(cwd: string, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(words[0]!, words.slice(1), { cwd });
  assert.equal(code, 0, `${words.join(" ")} failed:\n${stdout}${stderr}`);
  return stdout;
}
