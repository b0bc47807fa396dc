import assert from "node:assert/strict";
import test from "node:test";
import { startEtcd } from "../../../src/testing/exports.ts";
import { walnut } from "../../support/binaries.ts";
import { type Output, run } from "../../support/tools.ts";

function doctor(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Output> {
  const [node, ...first] = walnut().command as [string, ...string[]];
  return run(node, [...first, "doctor", ...args], { env });
}

test("the printed commands have the user, no password, and no flag that conflicts with a variable", async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  await fetch(`${etcd.url}/v3/maintenance/alarm`, {
    method: "POST",
    body: '{"action":"ACTIVATE","alarm":"NOSPACE"}',
  });
  const timeouts = "--dial-timeout=30s --command-timeout=30s";
  const args = [`--endpoints=${etcd.url}`, "--user=root:top-secret", ...timeouts.split(" ")];
  const { code, stdout, stderr } = await doctor(args, { ETCDCTL_ENDPOINTS: etcd.url });
  assert.deepEqual([code, stderr], [4, ""]);
  const disarm = `env -u ETCDCTL_ENDPOINTS walnut alarm disarm --endpoints=${etcd.url} --user=root ${timeouts}\n`;
  assert.ok(stdout.includes(disarm), stdout);
  assert.match(stdout, /^The commands ask for the password, unless ETCDCTL_PASSWORD is set\.$/m);
  assert.doesNotMatch(stdout, /top-secret/);

  const [node, ...first] = walnut().command as [string, ...string[]];
  const sizes = await run(node, [...first, "sizes", ...args]);
  assert.ok(
    sizes.stdout.includes(disarm.slice(disarm.indexOf("walnut"))),
    sizes.stdout + sizes.stderr,
  );
});

test("a fault of TLS is told from a closed port", async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  const endpoints = `--endpoints=${etcd.url.replace("http:", "https:")}`;
  assert.match(
    (await doctor([endpoints, "--dial-timeout=30s", "--command-timeout=30s"])).stdout,
    /Use http:.*A port has another protocol/s,
  );
  await etcd.stop();
  assert.match((await doctor([endpoints])).stdout, /Start the members that are down/);
});

test("a wrong command line ends with 1, before any connection", async () => {
  const endpoints = "--endpoints=http://127.0.0.1:1";
  const faults: readonly (readonly [args: readonly string[], error: RegExp])[] = [
    [["default.etcd", endpoints], /either data directories, or a running cluster/],
    [[endpoints, "--fix"], /cannot be used with option '--fix'/],
    [[endpoints, "--skip=hash"], /The checks are quorum, /],
    [[endpoints, "--user=root"], /does not prompt without a terminal/],
    [
      ["--endpoints=http://root:top-secret@127.0.0.1:1"],
      /^Error: --endpoints cannot have a user or a password: use --user\n$/,
    ],
  ];
  for (const [args, error] of faults) {
    const { code, stdout, stderr } = await doctor(args);
    assert.deepEqual([code, stdout], [1, ""], args.join(" "));
    assert.match(stderr, error);
  }
});
