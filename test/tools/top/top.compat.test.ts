/** `walnut top` in a real terminal, and against real etcd. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { shellWord } from "../../../src/base/display/shell-word.ts";
import { Etcd } from "../../../src/client/exports.ts";
import type { Top } from "../../../src/tools/top/top-reader.ts";
import { CHEAP_PASSWORDS } from "../../support/auth.ts";
import { reference, skipReason, walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run, skipWithout } from "../../support/tools.ts";
import { runInProcess } from "../../cli/command-lines.ts";

const KEY = "/\x1b[2J\u202e界/x/key";
const USER = "jörg\x1b]2;title\x07\nforged";

test(
  "in tmux, at 80 and 200 columns, keys and users stay text",
  { skip: skipWithout("tmux", "tmux") },
  async (t) => {
    const servers = TestServers.for(t);
    const server = await servers.start(walnut(), await servers.memberConfig(), {
      flags: CHEAP_PASSWORDS,
    });
    const endpoints = `--endpoints=http://${server.address}`;
    const setUp = ["root", USER].flatMap((user) => [
      ["user", "add", `${user}:secret`],
      ["user", "grant-role", user, "root"],
    ]);
    for (const words of [
      ...setUp,
      ["auth", "enable"],
      [`--user=${USER}:secret`, "put", KEY, "value"],
    ]) {
      assert.equal((await runInProcess({ args: [endpoints, ...words] })).code, 0, words.join(" "));
    }

    const options = ["-u", "-f", "/dev/null", "-S", join(servers.folder, "tmux")];
    const tmux = (...words: string[]): string =>
      execFileSync("tmux", [...options, ...words], { encoding: "utf8" });
    const command = [...walnut().command, "top", endpoints, "--user=root:secret", "--seconds=60"]
      .map(shellWord)
      .join(" ");
    const script = `echo before; ${command}; echo "exit code $?"; read line`;
    try {
      for (const [columns, heading] of [
        [80, /^PREFIX .* WATCH$/m],
        [200, /^PREFIX .* WATCH +MOSTLY$/m],
      ] as const) {
        const session = `columns-${columns}`;
        const screen = (): string => tmux("capture-pane", "-p", "-t", session);
        tmux("new-session", "-d", "-s", session, "-x", String(columns), "-y", "40", script);
        let text = "";
        await until(() => {
          text = screen();
          return heading.test(text) && text.includes("SLOWEST");
        }, `the screen of ${columns} columns`);
        assert.match(text, /^walnut top /);
        assert.match(text, /^\/\\u001b\[2J\\u202e界\/x\/ +\d+%/m);
        assert.match(
          text,
          columns === 80
            ? /^jörg\\u001b\]2;title/m
            : /^jörg\\u001b\]2;title\\u0007\\\w+forged +\d+%/m,
        );
        assert.doesNotMatch(text, /^forged/m);
        assert.notEqual(
          tmux("display-message", "-p", "-t", session, "#{pane_title}").trim(),
          "title",
        );
        tmux("send-keys", "-t", session, "q");
        await until(() => screen().includes("exit code"), "the end of top");
        assert.match(screen(), /^before\nexit code 0\n/, "the terminal is as it was");
      }
    } finally {
      tmux("kill-server");
    }
  },
);

test(
  "against etcd, top has methods, watchers and written prefixes, and says what is missing",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const server = await servers.start(reference(), await servers.memberConfig());
    const etcd = await Etcd.connect(`http://${server.address}`);
    t.after(() => etcd.close());
    const [node, ...args] = walnut().command;
    const ended = new AbortController();
    // Both endpoints lead to one member, whose single watcher must be counted once.
    const endpoints = `--endpoints=${server.address},http://${server.address}`;
    const running = run(node!, [...args, "top", endpoints, "--json"]).finally(() => ended.abort());
    while (!ended.signal.aborted) await etcd.put("/registry/pods/shop/web", "value");
    const { code, stdout, stderr } = await running;
    assert.equal(code, 0, stderr);
    const top = JSON.parse(stdout) as Top;
    assert.equal(top.endpoints[0]!.source, "metrics");
    assert.deepEqual([top.methods[0]!.name, top.prefixes[0]!.name], ["Put", "/registry/pods/"]);
    assert.ok(top.methods[0]!.callsPerSecond > 0 && top.total.watchers === 1, stdout);
    assert.deepEqual([top.users, top.addresses, top.slowest], [[], [], []]);
    assert.match(top.notes.join(), /etcd does not report users, addresses/);
  },
);
