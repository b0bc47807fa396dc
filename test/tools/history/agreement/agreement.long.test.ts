/**
 * `log`, `history`, `undo` and the Timeline tell the truth about a member of Walnut that has purged
 * its log and compacted its history. With the record of outcomes they know everything but the
 * values from before the log. Without it they may leave a statement open, but none is wrong.
 *
 * `WALNUT_DIRECTORIES=20` runs 20 seeds, and `WALNUT_CASES=all` asks `undo` about each request.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Walnut } from "../../../../src/embedding/exports.ts";
import { parseRecordName } from "../../../../src/storage/outcomes/files.ts";
import { CommandRunner } from "../../../support/command-runner.ts";
import { directoryCount } from "../../../support/log-roles.ts";
import { chooseSeed } from "../../../support/random.ts";
import {
  ageMember,
  asUnrecorded,
  PASSWORD,
  segmentsOf,
  sendFiller,
  SHAPES,
} from "./aged-member.ts";
import { KEYS } from "./requests.ts";
import { checkTools } from "./statements.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-agreement-"));
const runner = new CommandRunner(folder);
after(async () => {
  await runner.close();
  if (process.env["WALNUT_KEEP"] === "1") console.error(`folder kept: ${folder}`);
  else rmSync(folder, { recursive: true });
});

/** @param segmentsKept 0 keeps all */
function start(dataDir: string, segmentsKept: number): Promise<Walnut> {
  const limits = { segmentBytes: 4096, snapshotBytes: 4096, catchUpEntries: 5, segmentsKept };
  const member = { ...limits, heartbeatMs: 10, electionMs: 100 };
  const listenClientUrls = "http://127.0.0.1:0";
  return Walnut.start({ dataDir, listenClientUrls, member, auth: { bcryptCost: 4 }, log: "error" });
}

/** Copies a data directory, without the files of its record of outcomes that begin before an entry. */
function copyWithRecordFrom(dataDir: string, name: string, index: number): string {
  const copy = `${dataDir}-${name}`;
  cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
  const recordDir = join(copy, "member", "outcomes");
  const oldFiles = readdirSync(recordDir).filter((file) => parseRecordName(file)! < index);
  assert.ok(oldFiles.length > 0, `the record begins after entry ${index}`);
  for (const file of oldFiles) rmSync(join(recordDir, file));
  return copy;
}

const firstSeed = chooseSeed(process.env["WALNUT_SEED"]);
for (let seed = firstSeed; seed < firstSeed + directoryCount(1); seed++) {
  for (const shape of SHAPES) {
    test(`the tools agree with Walnut on ${shape} writes, WALNUT_SEED=${seed}`, async (t) => {
      const dataDir = join(folder, `${shape}-${seed}`);
      await using young = await start(dataDir, 0);
      const member = { url: young.clientUrls[0]!, dataDir, fillerBytes: 500 };
      const run = await ageMember(member, shape, seed);
      await young.stop();
      const whole = copyWithRecordFrom(dataDir, "whole", Infinity);

      // A member purges after each segment's worth of requests, so those need room, too.
      const segments = segmentsOf(dataDir);
      await using aged = await start(dataDir, segments.length - run.oldSegmentCount + 2);
      while (segmentsOf(dataDir).includes(segments[run.oldSegmentCount - 1]!)) {
        await sendFiller({ ...member, url: aged.clientUrls[0]! });
      }
      await aged.stop();

      // The purge may have taken some of the noted requests, too.
      const firstIndex = parseInt(segmentsOf(dataDir)[0]!.split("-")[1]!, 16);
      const truths = run.truths.filter(({ index }) => index >= firstIndex);
      const on = (directory: string) => ({ ...run, truths, runner, source: [directory] });
      const onCopy = (copy: string) => ({ ...on(copy), truths: truths.map(asUnrecorded) });

      await checkTools(t, "with the record", on(dataDir), (tally) => tally.assertAllKnown());
      await checkTools(t, "by a replay", onCopy(whole), (tally) => tally.assertAllKnown());
      const bare = copyWithRecordFrom(dataDir, "bare", Infinity);
      await checkTools(t, "without a record", onCopy(bare), (tally) => tally.assertNothingWrong());
      // This is the usual state after a switch from etcd.
      const mixed = copyWithRecordFrom(dataDir, "later", truths[truths.length >> 2]!.index);
      await checkTools(t, "with a later record", onCopy(mixed), (tally) =>
        tally.assertNothingWrong(),
      );

      await using running = await start(dataDir, 0);
      const url = running.clientUrls[0]!;
      const login = `--user=root:${PASSWORD}`;
      const remote = {
        ...on(dataDir),
        source: ["--endpoints", url, login],
        undoSource: [url, login],
      };
      await checkTools(t, "through --endpoints", remote, (tally) => tally.assertAllKnown());
      await t.test("history prints the same through --endpoints", async () => {
        for (const key of KEYS) {
          const expected = await runner.start(["history", dataDir, key]).ended;
          assert.deepEqual(await runner.start(["history", ...remote.source, key]).ended, expected);
        }
      });
    });
  }
}
