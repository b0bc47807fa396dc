/**
 * What `lock` and `watch` give to the programs that they run, and the order of the lines of `watch
 * -i`.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { walnut } from "../support/binaries.ts";
import { type Server, TestServers } from "../support/servers.ts";
import { type Output, run } from "../support/tools.ts";

/** Starts a member, and returns a function that runs a script in which `"$@"` is the command. */
async function setUp(
  t: TestContext,
): Promise<{ server: Server; bash: (script: string) => Promise<Output> }> {
  const servers = TestServers.for(t);
  const server = await servers.start(walnut(), await servers.memberConfig());
  // Without Node's flags, as users start it: `watch` then restarts Node.
  const command = [walnut().command[0]!, walnut().command.at(-1)!];
  const options = { cwd: servers.folder, env: { ETCDCTL_ENDPOINTS: server.address } };
  return { server, bash: (script) => run("bash", ["-c", script, "bash", ...command], options) };
}

/** Prints the shell's descriptors, and what each is. */
const LIST = `sh -c 'find /proc/$$/fd -mindepth 1 -printf "%f %l\\n"; exit 9'`;

for (const [kind, setUpDescriptors] of Object.entries({
  "no others": ":",
  "files and a folder": "echo text >file; exec 3<file 5>>file 9<. 40<file",
  "copies of its outputs": "exec 3>&1 4>&2",
  "two copies of one pipe": "exec 8> >(cat) 9>&8",
  "both ends of a pipe, as from make": "exec 3< <(:) 4>/dev/fd/3",
})) {
  test(`a job gets the command's outputs and descriptors: ${kind}`, async (t) => {
    const { server, bash } = await setUp(t);
    await server.client.put("a", "1");
    const jobs = [
      `${LIST} </dev/null`,
      `"$@" lock l -- ${LIST} </dev/null`,
      `"$@" watch a --rev=1 -- ${LIST}`,
    ];
    const { stdout } = await bash(`${setUpDescriptors}; ${jobs.join("; echo next; ")}`);
    const [direct, underLock, underWatch] = stdout.split("next\n");
    assert.match(direct!, /^0 \/dev\/null\n1 /);
    assert.equal(underLock, direct);
    assert.equal(underWatch, `PUT\na\n1\n${direct}`);
  });
}

test("the job of lock reads the command's input", async (t) => {
  const { bash } = await setUp(t);
  const { stdout } = await bash(`echo text | "$@" lock l -- cat`);
  assert.equal(stdout, "text\n");
});

/** Starts `lock` in the background, and waits until the child of its job has set this trap. */
function lockWithChild(flags: string, trap: string): string {
  const child = `trap '${trap}' TERM; echo >started; while :; do sleep 0.1; done`;
  return `mkfifo started; cat >child.sh <<'END'
${child}
END
"$@" lock l ${flags} -- sh -c 'sh child.sh; echo finished' & locker=$!; read -r _ <started`;
}

test("SIGTERM reaches only the job, which can let its worker finish", async (t) => {
  const { bash } = await setUp(t);
  const { stdout } = await bash(`mkfifo started asked proceed; cat >job.sh <<'END'
trap 'echo >asked' TERM
sh -c 'echo >started; read -r _ <proceed; echo finished' & worker=$!
wait $worker; wait $worker; echo "worker $?"
END
    "$@" lock l -- sh job.sh & locker=$!; read -r _ <started
    kill $locker; read -r _ <asked; "$@" get a; exec 3<>proceed; echo >&3
    wait $locker; echo "exit $?"`);
  assert.equal(stdout, "finished\nworker 0\nexit 0\n");
});

test("after SIGTERM, a child that outlives the job gets it too, and the lock is held until both have ended", async (t) => {
  const { bash } = await setUp(t);
  // The job ends at once, and its child only when the script lets it.
  const { stdout } = await bash(`mkfifo asked proceed
    ${lockWithChild("--ttl=600", "echo >asked; read -r _ <proceed; exit")}
    count() { "$@" get --prefix l/ --keys-only | grep -c l/; }
    kill $locker; read -r _ <asked; count "$@"
    echo >proceed; wait $locker; echo "exit $?"; count "$@"`);
  assert.equal(stdout, "1\nexit 255\n0\n");
});

test("a SIGTERM to the whole process group reaches the job only once", async (t) => {
  const { bash } = await setUp(t);
  const job = `trap 'echo asked; isAsked=1' TERM; echo >started; until [ "$isAsked" ]; do sleep 0.1; done; sleep 2; echo cleaned`;
  const { stdout } = await bash(`mkfifo started; cat >job.sh <<'END'
${job}
END
    set -m; "$@" lock l -- sh job.sh & locker=$!; read -r _ <started
    kill -- -$locker; wait $locker; echo "exit $?"`);
  assert.equal(stdout, "asked\ncleaned\nexit 0\n");
});

test(
  "a SIGTERM to the process group also reaches a job that has left it",
  { timeout: HANG_MS },
  async (t) => {
    const { bash } = await setUp(t);
    const { stdout } = await bash(`mkfifo started; set -m
    "$@" lock l -- timeout 1h sh -c 'echo >started; exec sleep 3600' & locker=$!; read -r _ <started
    kill -- -$locker; wait $locker; echo ended`);
    assert.equal(stdout, "ended\n");
  },
);

test("after a password from a file, the job's input is still that file", async (t) => {
  const { bash } = await setUp(t);
  const { stdout } = await bash(`"$@" user add root:secret; "$@" auth enable; echo secret >password
    "$@" lock l --user root -- readlink /proc/self/fd/0 <password`);
  assert.match(stdout, /\/password\n$/);
});

test(
  "the job of a killed lock ends, even if its child ignores SIGTERM",
  { timeout: HANG_MS },
  async (t) => {
    const { bash } = await setUp(t);
    // The output stays open for as long as the job or its child lives.
    const { stdout } = await bash(`${lockWithChild("--ttl=20", "echo asked")}; kill -KILL $locker`);
    assert.equal(stdout, "asked\n");
  },
);

test(
  "the job ends, even if lock is killed as soon as it has started it",
  { timeout: HANG_MS },
  async (t) => {
    const { bash } = await setUp(t);
    // The output stays open for as long as the job lives.
    const { stdout } = await bash(
      `"$@" lock l -- sh -c 'kill -KILL $PPID; sleep 60; echo survived'`,
    );
    assert.equal(stdout, "");
  },
);

test("lock waits for its job, even if standard error is closed or has no reader", async (t) => {
  const { bash } = await setUp(t);
  // The command reports the loss of the lock before it ends the job, and its failure afterwards.
  // The long TTL gives the job time to end.
  const losing = `sh -c 'trap "echo ended; exit" TERM; "$@" del "$ETCD_LOCK_KEY" >/dev/null & sleep 600 & wait' sh "$@"`;
  for (const redirect of ["2>&-", "2>&3"]) {
    const lock = async (job: string): Promise<string> =>
      (
        await bash(
          `exec 3> >(:); wait $!; "$@" lock l --ttl=600 -- ${job} ${redirect}; echo "exit $?"`,
        )
      ).stdout;
    assert.equal(await lock(losing), "ended\nexit 1\n", redirect);
    assert.equal(await lock("sh -c 'exit 7'"), "exit 7\n", redirect);
  }
});

test("the lines of watch -i take effect in their order, even if they arrive together", async (t) => {
  const { server, bash } = await setUp(t);
  await server.client.put("a", "1");
  // The server rejects the watch of an empty range. The input ends when the reader of the output
  // has seen enough.
  const lines = String.raw`progress\nwatch b a\nwatch a\nwatch b\nprogress\n`;
  const { stdout, stderr } = await bash(
    `mkfifo seen; { printf '${lines}'; cat seen; } | "$@" watch -i | { grep -m2 progress; : >seen; cat; }`,
  );
  assert.equal(stdout, "progress notify: 2\n".repeat(2));
  assert.match(stderr, /^watch was canceled .*\nError: error reading watch request line: EOF\n/);
});
