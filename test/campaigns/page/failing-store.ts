/**
 * The page on a backup in S3 whose store denies, fails or hangs. It needs SeaweedFS: run
 * `scripts/install/seaweedfs.sh`.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import {
  prefixDeletionOf,
  putMany,
} from "../../../src/tools/explorer/test-support/timeline-history.ts";
import { type S3Fault, S3Proxy } from "../../support/s3-proxy.ts";
import { Seaweedfs } from "../../support/seaweedfs.ts";
import { Chromium } from "./chromium.ts";
import { checkWidths, idOf } from "./expressions.ts";
import { startOpenWith } from "./open-command.ts";
import { choose, massDeletion, massDeletions } from "./timeline-choice.ts";
import { UserSite } from "./user-site.ts";
import { shows } from "./visibility.ts";

const [browser, store] = await Promise.all([Chromium.start(), Seaweedfs.start()]);
after(() => Promise.all([browser.close(), store.stop()]));

/**
 * A store may only be slow, so the first read that hangs gets two minutes. Two short attempts
 * follow.
 */
const WAIT_MS = 240_000;

const FAULTS: Readonly<Record<string, { readonly fault: S3Fault; readonly code: string }>> = {
  denies: { fault: { kind: "failing", status: 403, code: "AccessDenied" }, code: "BACKUP_DENIED" },
  fails: {
    fault: { kind: "failing", status: 500, code: "InternalError" },
    code: "BACKUP_UNREACHABLE",
  },
  hangs: { fault: { kind: "hanging" }, code: "BACKUP_UNREACHABLE" },
};

for (const [name, { fault, code }] of Object.entries(FAULTS)) {
  test(`while the store ${name}, the page says so and shows the server's own history; Reload then reads the backup`, async (t) => {
    // Only the page goes through the proxy, so the member's uploads succeed.
    const users = await UserSite.start(t, browser, { url: store.url(name), env: store.env });
    const proxy = await S3Proxy.start(store);
    t.after(() => proxy.close());
    const variables = { ...users.clusterVariable, ...proxy.env };
    await putMany(users.as("ann"), "/app/shop/", 30);
    const wanted = await users.content();
    await users.as("bob").deleteRange(prefixDeletionOf("/app/shop/"));
    await users.backedUp();

    proxy.set(fault);
    const openingBackup = users.paste("walnut open backup:", variables);
    const page = await users.open("timeline?of=backup", variables);
    await page.until(shows(".tl-warning", code), undefined, WAIT_MS);
    t.diagnostic(await page.evaluate("document.querySelector('.tl-warning').textContent"));
    assert.deepEqual(await massDeletions(page), ["30 keys deleted /app/shop/"]);
    await checkWidths(page, `timeline while the store ${name}`);
    const { code: exitCode, output } = await openingBackup;
    assert.equal(exitCode, 1, output);
    assert.ok(output.includes(code), output);

    proxy.set(undefined);
    await page.click("#again");
    await page.until(
      `${shows(".tl-deletions .tl-by", "by bob")} && !document.querySelector(".tl-warning")`,
    );
    await massDeletions(page);
    const { commands } = await choose(page, massDeletion(0), "");
    for (const command of commands) await users.mustPaste(command, store.env);
    assert.deepEqual(await users.content(), wanted);
  });
}

test("a store that hangs holds up neither the other views nor Ctrl-C", async (t) => {
  const users = await UserSite.start(t, browser, { url: store.url("held"), env: store.env });
  const proxy = await S3Proxy.start(store);
  t.after(() => proxy.close());
  await putMany(users.as("ann"), "/app/shop/", 3);
  proxy.set({ kind: "hanging" });
  const open = await startOpenWith({ ...users.clusterVariable, ...proxy.env });
  t.after(() => open.stop());
  const waiting = await browser.open(`${open.url}#/timeline?of=backup`);
  await until(() => proxy.total > 0, "a request to the store");
  await waiting.until(shows("#status", "Fetching the backup"));

  const page = await browser.open(`${open.url}#/browse?key=${idOf("/app/shop/")}`);
  await page.until(shows(".listing a", "key-2"));
  await page.evaluate(`location.hash = "#/keys"`);
  await page.until(`document.querySelector(".parts") && ${shows("#as-of", "Copy as of")}`);
  assert.equal(
    await waiting.evaluate("document.querySelector('.tl-warning')"),
    null,
    "the fetch has not ended",
  );
  await waiting.click(".tl-switches a");
  await waiting.until(shows(".tl-changes", "/app/shop/key-2"));
  assert.equal(await open.stop(), 0);
});
