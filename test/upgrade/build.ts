/** A built checkout of any commit. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { PROJECT, serverNamed, type ServerBinary } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

export class Build {
  readonly root: string;
  readonly binary: ServerBinary;

  /** @param root an absolute path */
  constructor(root: string) {
    this.root = root;
    this.binary = serverNamed(root);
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
