import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { complete } from "./complete.ts";
import { commandNames } from "../command-names.ts";
import { runClientCommand } from "../run-client.ts";
import type { CommandIo } from "../../../cli/io/command-io.ts";

/** The candidates for a line. */
function offered(line: string): { texts: string[]; files: boolean } {
  const { candidates, files } = complete(line.split(" "));
  return { texts: candidates.map(({ text }) => text), files };
}

const silent = (out: (data: string | Uint8Array) => void): CommandIo =>
  ({ env: {}, out, err: () => undefined }) as unknown as CommandIo;

test("the first word is a command or a group, the second one a command of the group", () => {
  assert.deepEqual(offered("").texts, commandNames());
  assert.deepEqual(offered("me").texts, ["member"]);
  assert.deepEqual(offered("endpoint ").texts, ["health", "status", "hashkv"]);
  assert.deepEqual(offered("--endpoints a:1 lease g").texts, ["grant"]);
  assert.deepEqual(offered("wal ").texts, ["verify", "dump", "repair"]);
  assert.deepEqual(offered("get ").texts, []);
});

test("the flags of the command and the global ones are offered; without a command those of the server, too", () => {
  assert.deepEqual(offered("get --pre").texts, ["--prefix"]);
  assert.deepEqual(offered("get --write").texts, ["--write-out"]);
  assert.deepEqual(offered("--listen-client").texts, [
    "--listen-client-urls",
    "--listen-client-http-urls",
  ]);
  assert.deepEqual(offered("--cacer").texts, ["--cacert"]);
  assert.deepEqual(offered("user add --not").texts, []);
});

test("Walnut's own commands have their flags, values and files, too", () => {
  assert.deepEqual(offered("doctor --cluster-d").texts, ["--cluster-dir"]);
  assert.deepEqual(offered("wal dump --j").texts, ["--json"]);
  assert.deepEqual(offered("export --format ").texts, ["jsonl", "yaml", "yaml-map", "json-map"]);
  assert.deepEqual(offered("recover -o "), { texts: [], files: true });
  assert.deepEqual(offered("log "), { texts: [], files: true });
  assert.deepEqual(offered("log --only-key "), { texts: [], files: false });
  assert.deepEqual(offered("log --cert c.pem --key "), { texts: [], files: true });
});

test("values are offered where there are few, files where a file is expected", () => {
  assert.deepEqual(offered("get -w j"), { texts: ["json"], files: false });
  assert.deepEqual(offered("get --write-out=f"), { texts: ["--write-out=fields"], files: false });
  assert.deepEqual(offered("get --write-out = f"), { texts: ["fields"], files: false });
  assert.deepEqual(offered("check perf --load ").texts, ["s", "m", "l", "xl"]);
  assert.deepEqual(offered("get --cacert "), { texts: [], files: true });
  assert.deepEqual(offered("snapshot save "), { texts: [], files: true });
  assert.deepEqual(offered("db check "), { texts: [], files: true });
  assert.deepEqual(offered("put a "), { texts: [], files: false });
});

/** The output of `walnut completion SHELL`. */
async function script(shell: string, ...flags: string[]): Promise<string> {
  let text = "";
  const code = await runClientCommand(
    ["completion", shell, ...flags],
    silent((data) => {
      text += String(data);
    }),
  );
  assert.equal(code, 0);
  return text;
}

test("the script for bash offers the command's candidates, with words split at equals signs", async (t) => {
  if (spawnSync("bash", ["--version"]).status !== 0) {
    t.skip("bash is not installed: run 'apt-get install bash'");
    return;
  }
  const folder = mkdtempSync(join(tmpdir(), "walnut-completion-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "walnut.bash");
  const main = join(import.meta.dirname, "../../main.ts");
  writeFileSync(file, `walnut() { ${process.execPath} ${main} "$@"; }\n${await script("bash")}`);
  const press = (...words: string[]): string[] => {
    const quoted = ["walnut", ...words].map((word) => `'${word}'`).join(" ");
    const line = `source ${file}; COMP_WORDS=(${quoted}); COMP_CWORD=${words.length}; _walnut; printf '%s\\n' "\${COMPREPLY[@]}"`;
    return spawnSync("bash", ["-c", line], { encoding: "utf8" }).stdout.trim().split("\n");
  };
  assert.deepEqual(press("endpoint", "h"), ["health", "hashkv"]);
  assert.deepEqual(press("get", "--write-out", "=", "js"), ["json"]);
  assert.deepEqual(press("get", "--pr"), ["--prefix", "--print-value-only"]);
});

test("each shell has a script, which calls the command", async () => {
  for (const shell of ["bash", "zsh", "fish", "powershell"]) {
    assert.match(await script(shell), /__complete/);
    assert.match(await script(shell, "--no-descriptions"), /__complete/);
  }
});
