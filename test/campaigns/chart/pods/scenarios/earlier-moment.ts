/** Takes a release back to the moment before a deletion, as the manual says. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { Section } from "../manual.ts";
import { ROOT, writeSecuredValues } from "../secured-values.ts";
import { ROLLOUT, type Site } from "../site.ts";

/** Longer than the backup may lag, so that it has each write with a time of its own. */
const APART_MS = 15_000;

export async function earlierMoment(site: Site): Promise<void> {
  const { backupUrl } = await writeSecuredValues(site);
  const inPod = (words: string): Promise<string> =>
    site.shell(`kubectl exec walnut-1 -- walnut ${words} --user=root:${ROOT.password}`);
  await site.shell("helm install walnut packaging/chart/walnut --values values.json", ROLLOUT);
  await inPod("put /shop/color green");
  await pause(APART_MS);
  const moment = new Date().toISOString();
  await inPod("del /shop/color");
  await pause(APART_MS);

  const [check, restore] = new Section("Restore an earlier point in time").blocks.map((block) =>
    block.replace("s3://bucket/prod", backupUrl).replace(/--to \S+/, `--to ${moment}`),
  );
  await site.shell(
    check!,
    `sed -i 's|${backupUrl}|&-second|; $a awaitRestore: true' values.yaml`,
    restore!,
  );
  assert.equal(await inPod("get /shop/color"), "/shop/color\ngreen\n");
}
