/**
 * Runs the commands of documentation pages: their `sh` blocks, in order, in one shell and one
 * folder.
 *
 * - A `text` block after an `sh` block is the expected output. Numbers and IDs may differ.
 * - `<!-- test: COMMANDS -->` is run, too, to set up what the page assumes. `<!-- test: skip:
 *   REASON -->` before a block skips it.
 * - `<!-- test: exits with N -->` before a block: its last command exits with this code.
 * - Ports 2379, 2380 and 12379 are replaced by free ports, the machines 10.0.0.1 to 10.0.0.9 by
 *   127.0.0.11 to 127.0.0.19, and `/etc`, `/var`, `/mnt`, `/backup` and `/restore` by folders of
 *   the test; `/srv` in an output stands for the current folder.
 *
 * `commands.sh` defines the commands for the test.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { etcd, PROJECT } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { run } from "../support/tools.ts";

/** A block of commands. */
export interface Step {
  readonly commands: string;
  /** The page and line where the commands begin, starting at 1. */
  readonly place: string;
  readonly output: string | undefined;
  /** Of the last command. */
  readonly exitCode: number;
}

const EXIT_CODE = /^exits with (\d+)$/;

const BLOCKS =
  /^ *<!-- test: ([^]*?) -->$|^( *)```sh\n([^]*?)^ *```$(?:\n\n *```text\n([^]*?)^ *```$)?/gm;

/** Whether a page has an `sh` block that is not marked as skipped. */
export const hasCommands = (page: string): boolean =>
  /(?<!<!-- test: skip: .*-->\s+)^ *```sh$/m.test(page);

/** The commands of a page in their order. */
export function stepsOf(page: string, path: string): Step[] {
  const steps: Step[] = [];
  let skips = false;
  let exitCode = 0;
  for (const { index, 1: hidden, 2: indent = "", 3: shown = "", 4: output } of page.matchAll(
    BLOCKS,
  )) {
    const place = `${path}:${page.slice(0, index).split("\n").length}`;
    const withoutIndent = (text: string): string =>
      text.replaceAll(new RegExp(`^${indent}`, "gm"), "");
    const expected = hidden === undefined ? undefined : EXIT_CODE.exec(hidden)?.[1];
    if (hidden?.startsWith("skip: ")) skips = true;
    else if (expected !== undefined) exitCode = Number(expected);
    else if (hidden !== undefined) steps.push({ commands: hidden, place, output, exitCode: 0 });
    else if (skips) skips = false;
    else {
      steps.push({
        commands: withoutIndent(shown),
        place,
        output: output && withoutIndent(output),
        exitCode,
      });
      exitCode = 0;
    }
  }
  return steps;
}

/** The page for production takes most of a minute, and several times that on a busy machine. */
const SECONDS_MAX = "300";

/** Printed after each step. A command that ends in `&` only starts a server. */
export const END_OF_STEP = "---- end of step ----";

/**
 * Runs the commands of pages, one page after the other, on servers started by `before` or by the
 * pages themselves.
 *
 * @throws with the page, the line and the output when a command fails or prints something other
 *   than the page shows
 */
export async function runPages(paths: readonly string[], before = ""): Promise<number> {
  const steps = paths.flatMap((path) => stepsOf(readFileSync(join(PROJECT, path), "utf8"), path));
  assert.ok(steps.length > 0, `${paths.join()}: no sh block`);
  await runSteps(steps, before);
  return steps.length;
}

/** Like `runPages`, for steps that may come from another release's pages. */
export async function runSteps(steps: readonly Step[], before: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "walnut-docs-"));
  try {
    const [clientPort, peerPort] = [String(await freePort()), String(await freePort())];
    const drillPort = await freePort();
    // They are replaced in one pass, because a free port such as 23801 begins like one of them.
    const ports: Record<string, string> = {
      12379: String(drillPort),
      2379: clientPort,
      2380: peerPort,
    };
    const here = (text: string): string =>
      text
        .replace(/(?<=:)(?:12379|2379|2380)/g, (port) => ports[port]!)
        .replace(/\b10\.0\.0\.(?=\d\b)/g, "127.0.0.1")
        .replace(/(?<![\w.])\/(etc|var|mnt|backup|restore)\//g, `${folder}/$1/`);
    const script = [
      `source ${join(PROJECT, "test/manual/commands.sh")}`,
      before,
      ...steps.map(
        ({ commands, exitCode }) =>
          `${expecting(exitCode, here(commands))}\nwait\necho '${END_OF_STEP}'`,
      ),
    ];
    // A command that hangs ends with the servers, and the page fails with its place.
    const { code, stdout, stderr } = await run(
      "timeout",
      [SECONDS_MAX, "bash", "-c", script.join("\n")],
      {
        env: {
          STAGE: folder,
          PROJECT,
          ETCD: dirname(etcd("newest").etcdctl),
          CLIENT_PORT: clientPort,
          PEER_PORT: peerPort,
        },
      },
    );
    const printed = stdout.split(`${END_OF_STEP}\n`);
    const where = steps[printed.length - 1]?.place ?? "the end";
    assert.equal(
      code,
      0,
      `the commands at ${where} failed:\n${printed.at(-1)}${stderr}\n${logsBelow(folder)}`,
    );
    for (const [i, { output, place }] of steps.entries()) {
      if (output !== undefined) {
        assert.equal(
          masked(printed[i]!.replaceAll(folder, "")),
          masked(output.replaceAll("/srv/", "/")),
          `output of the commands at ${place}`,
        );
      }
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Commands for a shell that ends at the first failure. */
export function expecting(exitCode: number, commands: string): string {
  if (exitCode === 0) return commands;
  return `set +e\n${commands}\ncode=$?\nset -e\n[ $code = ${exitCode} ] || { echo "exit code $code" >&2; exit 1; }`;
}

/**
 * Replaces the parts of a text that differ between runs: numbers, IDs, and the width of their
 * columns.
 */
function masked(text: string): string {
  return text
    .replace(/\d+(\.\d+)?(ms|µs|s)\b/g, "#")
    .replace(/\b0x[0-9a-f]+/g, "#")
    .replace(/\b[0-9a-f]*\d[0-9a-f.]*\b/g, "#")
    .replace(/[─-]{2,}/g, "-")
    .replace(/ +/g, " ")
    .trim();
}

function logsBelow(folder: string): string {
  const logs = join(folder, "servers");
  return readdirSync(logs)
    .filter((name) => name.endsWith(".log"))
    .map(
      (name) =>
        `${name}:\n${readFileSync(join(logs, name), "utf8").split("\n").slice(-6).join("\n")}`,
    )
    .join("\n");
}
