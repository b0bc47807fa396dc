import assert from "node:assert/strict";
import test from "node:test";
import { Journal } from "../../autopilot/journal.ts";
import type { AutopilotSettings } from "../../autopilot/settings.ts";
import { backupSettingsWait } from "../../autopilot/restore/agreement.ts";
import { failureWait } from "../../autopilot/restore/decide-restore.ts";
import { restoreCommand } from "../../backup/service/restore-command.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { JournalPage } from "./journal-page.ts";

test("only root sees the URLs of this member's and the others' backups, however they are written", () => {
  const [own, other] = ["S3://secret/Ann's secret", "S3://secret/Ann's secret/other secret"];
  const journal = new Journal(nodePlatform({ log: { level: "error" } }));
  const settings = { checksPeerCertificates: true } as AutopilotSettings;
  const page = new JournalPage(
    { name: "m0", settings, clientCertAuth: true, backupUrl: own },
    journal,
  );
  const shownTo = (commonName: string): string => page.reason({ commonName }, false);

  const reason = `cannot read ${own}: restore ${shellWord(own)}`;
  journal.onWait("members", { kind: "wait", cause: "backup-unusable", reason, needsPerson: true });
  assert.match(shownTo("shop"), /: cannot read S3:\/\/…: restore S3:\/\/…$/);
  assert.ok(shownTo("root").endsWith(reason));

  journal.onWait("members", {
    kind: "wait",
    cause: "other-cluster",
    reason: restoreCommand(own),
    needsPerson: true,
  });
  assert.match(
    shownTo("shop"),
    /: `walnut snapshot restore URL` \(URL is the member's --backup-url\), with/,
  );

  const answers = [own, other, ""].map((url, i) => ({
    name: `m${i}`,
    peerUrls: [],
    report: { backup: { url } },
  }));
  journal.onWait("members", backupSettingsWait(answers as never));
  assert.match(shownTo("shop"), /differ: S3:\/\/… on m0; S3:\/\/… on m1; no backup on m2\./);
});

test("a waiting member shows the backup's URL and its store's error only to root, also if its db has no users yet", () => {
  const backupUrl = "s3://secret";
  const journal = new Journal(nodePlatform({ log: { level: "error" } }));
  const settings = { checksPeerCertificates: false } as AutopilotSettings;
  const page = new JournalPage({ name: "m0", settings, clientCertAuth: true, backupUrl }, journal);
  page.onBooted({ steering: { isAuthEnabled: false } } as never);
  const detail = `cannot list ${backupUrl}/my secret at http://secret.example: arn:aws:s3:::secret is denied`;
  journal.onWait(
    "members",
    failureWait(`${backupUrl} cannot be read`, { code: "BACKUP_DENIED", detail }),
  );

  for (const security of [undefined, { commonName: "shop" }]) {
    assert.match(
      page.reason(security, false),
      /\): s3:\/\/… cannot be read: the member's log has the error$/,
    );
  }
  assert.ok(page.reason({ commonName: "root" }, false).endsWith(detail));
});

test("the command of a hand-over has a placeholder for the URL that is hidden", async () => {
  const backupUrl = "s3://secret";
  const journal = new Journal(nodePlatform({ log: { level: "error" } }));
  const settings = { checksPeerCertificates: true } as AutopilotSettings;
  const page = new JournalPage({ name: "m0", settings, clientCertAuth: true, backupUrl }, journal);
  const cure = `walnut archive hand-over ${backupUrl} --cluster-id 4d`;
  const brief = { finding: "", sides: [], cure };
  journal.onWait("members", {
    kind: "wait",
    cause: "replaced",
    reason: `Run \`${cure}\``,
    needsPerson: true,
    brief,
  });
  const shownTo = async (commonName: string): Promise<string[]> => {
    const request = { method: "GET", security: { commonName } };
    const answer = await page.endpoints(undefined).get("/walnut/autopilot")!(
      request as never,
      false,
    );
    const [wait] = (
      JSON.parse(answer.body as string) as { waits: [{ reason: string; brief: typeof brief }] }
    ).waits;
    return [wait.reason, wait.brief.cure];
  };
  assert.deepEqual(await shownTo("root"), [`Run \`${cure}\``, cure]);
  assert.deepEqual(await shownTo("shop"), [
    "Run `walnut archive hand-over URL --cluster-id 4d` (URL is the member's --backup-url)",
    "walnut archive hand-over URL --cluster-id 4d # URL is the member's --backup-url",
  ]);
});
