/**
 * The page with authentication, in a real browser: root's list of users, and what an application
 * sees of Walnut and of real etcd.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { HTML } from "../../../src/tools/explorer/test-support/sample-keys.ts";
import { runInProcess } from "../../cli/command-lines.ts";
import { CHEAP_PASSWORDS } from "../../support/auth.ts";
import { reference } from "../../support/binaries.ts";
import { freePort } from "../../support/ports.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { TestServers } from "../../support/servers.ts";
import { Chromium } from "./chromium.ts";
import { checkHarmless, checkWidths, contains } from "./expressions.ts";
import { shows } from "./visibility.ts";
import { startOpen } from "./open-command.ts";

const browser = await Chromium.start();
after(() => browser.close());

const TABS = "[...document.querySelectorAll('#views a')].map((a) => a.textContent).join()";

/** Runs commands of the client with these flags. */
async function commands(
  flags: readonly string[],
  ...lines: readonly (readonly string[])[]
): Promise<void> {
  for (const line of lines) {
    const { code, stderr } = await runInProcess({ args: [...flags, ...line] });
    assert.equal(code, 0, stderr);
  }
}

test("root sees users, permissions and certificates, and an application begins at its prefix", async (t) => {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1", ["--cluster-dir=../prod"]);
  const dir = `--cluster-dir=${site.path("prod")}`;
  await site.must(
    `walnut certificate shop --readwrite=/shop/ --output=old ${dir}; walnut certificate shop ${dir}`,
  );
  await site.must(`walnut authority revoke old/cert.pem ${dir}`);
  await commands(
    [dir],
    ["put", "/shop/cart", "1"],
    ["user", "add", HTML, "--no-password"],
    ["role", "add", HTML],
    ["role", "grant-permission", HTML, "read", HTML],
    ["role", "grant-permission", HTML, "write", "a", "c"],
    ["user", "grant-role", HTML, HTML],
  );

  const root = await startOpen(dir);
  t.after(() => root.stop());
  const page = await browser.open(`${root.url}#/users`);
  await page.until(shows(".users th", HTML));
  const row = (name: string): Promise<string> =>
    page.evaluate(
      `[...document.querySelectorAll(".users tr")].find((row) => row.dataset.id === ${JSON.stringify(name)}).textContent`,
    );
  assert.match(
    await row("shop"),
    /read and write \/shop\/valid [\da-f]+issued .*, expires .*revoked [\da-f]+issued /,
  );
  assert.match(await row("root"), /everything/);
  assert.match(await row(HTML), /read .?<script>.* \(this key only\)write from a to before c/);
  await checkWidths(page, "users");
  await checkHarmless(page, root.url);

  const files = { cacert: "ca", cert: "cert", key: "key" };
  const flags = Object.entries(files).map(
    ([flag, name]) => `--${flag}=${site.path("shop", name)}.pem`,
  );
  const shop = await startOpen(`--endpoints=${site.urls[0]}`, ...flags);
  t.after(() => shop.stop());
  const its = await browser.open(shop.url);
  await its.until(
    `${shows("h1", "/shop/")} && ${shows(".listing a", "cart")} && ${shows("#as-of", "Live")}`,
  );
  assert.equal(await its.evaluate(TABS), "Keys,Cluster");
  await its.evaluate(`location.hash = "#/cluster"`);
  await its.until(`${shows(".members .badge", "leader")} && ${contains(".checks li", "quorum")}`);
  await checkWidths(its, "cluster of an application");
  await checkHarmless(its, shop.url);
});

test("etcd: an application with several prefixes sees their list, and searches them all", async (t) => {
  const [servers, authority] = [TestServers.for(t), TestAuthority.for(t)];
  const [own, app] = [authority.issue(), authority.issue({ commonName: "app" })];
  const [config, url] = [await servers.memberConfig(), `https://127.0.0.1:${await freePort()}`];
  const [plain, ca] = [`http://127.0.0.1:${config.clientPort}`, authority.trustedAuthority.path];
  const tls = [
    `--cert-file=${own.certificate.path}`,
    `--key-file=${own.key.path}`,
    `--trusted-ca-file=${ca}`,
  ];
  await servers.start(reference(), config, {
    flags: [
      `--listen-client-urls=${plain},${url}`,
      "--client-cert-auth",
      ...tls,
      ...CHEAP_PASSWORDS,
    ],
  });
  await commands(
    [`--endpoints=${plain}`],
    ...["/a/item", "/b/item", "/c/item", "/d/item", "/e/item"].map((key) => ["put", key, "1"]),
    ["user", "add", "root:secret"],
    ["user", "add", "app", "--no-password"],
    ["role", "add", "app"],
    ["role", "grant-permission", "app", "readwrite", "/a/", "--prefix"],
    ["role", "grant-permission", "app", "write", "/b/", "--prefix"],
    ["role", "grant-permission", "app", "read", "/c/", "--prefix"],
    ["role", "grant-permission", "app", "read", "/d/item"],
    ["role", "grant-permission", "app", "read", "/e/a", "/e/z"],
    ["user", "grant-role", "app", "app"],
    ["auth", "enable"],
  );
  const open = await startOpen(
    `--endpoints=${url}`,
    `--cacert=${ca}`,
    `--cert=${app.certificate.path}`,
    `--key=${app.key.path}`,
  );
  t.after(() => open.stop());
  const page = await browser.open(open.url);
  await page.until(shows("h1", "Keys of app"));
  assert.equal(
    await page.evaluate(
      "[...document.querySelectorAll('.permissions a')].map((a) => a.textContent).join()",
    ),
    "/a/,/c/,/d/item",
  );
  await checkWidths(page, "permissions");
  await page.tabTo(".permissions a");
  await page.press("Enter");
  await page.until(shows(".listing a", "item"));
  await page.tabTo("#key");
  await page.send("Input.insertText", { text: "item" });
  await page.press("Enter");
  await page.until(
    `${shows(".found a", "/e/item")} && ${shows(".lead", "4 matches among all 4 keys that this user may read")}`,
  );
  await checkHarmless(page, open.url);
});
