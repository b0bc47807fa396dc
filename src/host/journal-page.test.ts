import assert from "node:assert/strict";
import test from "node:test";
import { type AutopilotSettings, Journal } from "../autopilot/index.js";
import { backupsWait } from "../autopilot/restore/agreement.js";
import { nodePlatform } from "../base/platform/node/index.js";
import { shellWord } from "../base/shell-word.js";
import { JournalPage } from "./journal-page.js";

test("only root sees the URLs of this member's and the others' backups, however they are written", () => {
  const [own, other] = ["S3://secret/Ann's secret", "S3://secret/Ann's secret/other secret"];
  const journal = new Journal(nodePlatform({ log: { level: "error" } }));
  const settings = { checksPeerCertificates: true } as AutopilotSettings;
  const page = new JournalPage({ name: "m0", settings, clientCertAuth: true, backupUrl: own }, journal);
  const shownTo = (commonName: string): string => page.reason({ commonName }, false);

  const reason = `cannot read ${own}/owner: restore ${shellWord(own)}`;
  journal.onWait("members", { kind: "wait", cause: "backup-unusable", reason, needsPerson: true });
  assert.match(shownTo("shop"), /: cannot read S3:\/\/…: restore S3:\/\/…$/);
  assert.ok(shownTo("root").endsWith(reason));

  const answers = [own, other, ""].map((url, i) => ({ name: `m${i}`, peerUrls: [], report: { backup: { url } } }));
  journal.onWait("members", backupsWait(answers as never));
  assert.match(shownTo("shop"), /differ: S3:\/\/… on m0; S3:\/\/… on m1; no backup on m2\./);
});
