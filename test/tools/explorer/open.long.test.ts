/** The process of `walnut open`. `test/campaigns/page/` tests its page. */
import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { startOpen } from "../../campaigns/page/open-command.ts";
import { walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";

for (const [fate, signal] of [
  ["hangs", "SIGSTOP"],
  ["is down", "SIGKILL"],
] as const) {
  test(`Ctrl-C does not wait for the questions to a member that ${fate}`, async (t) => {
    const servers = TestServers.for(t);
    const server = await servers.start(walnut(), await servers.memberConfig());
    const open = await startOpen(
      `--endpoints=http://${server.address}`,
      "--command-timeout=1h",
      "--dial-timeout=1h",
    );
    t.after(() => open.child.kill("SIGKILL"));
    const read = async (view: string): Promise<string> =>
      (await fetch(`${open.url}api/${view}`)).text();
    process.kill(server.pid, signal);
    try {
      const copy = read("keys").catch(() => undefined);
      await Promise.all(["browse", "leases"].map(read));
      await until(
        async () => (await read("cluster")).includes('"problem":"'),
        "the member's problem on the page",
      );
      assert.equal(await open.stop(), 0);
      await copy;
    } finally {
      await server.kill();
    }
  });
}
