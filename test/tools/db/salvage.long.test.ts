/** The commands on a database with a zeroed page (docs/reference/recovery.md#salvage). */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { until } from "../../../src/base/test-support/until.ts";
import { utf8FromText } from "../../../src/base/binary/text.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { openWal } from "../../../src/storage/wal/exports.ts";
import { CommandRunner, type CommandOutput } from "../../support/command-runner.ts";
import { freePort } from "../../support/ports.ts";

const KEYS = 100;
const PAGE = 4096;
const SAME_BUMP = "--bump-revision=1000000000 --mark-compacted";
const DB = "member/snap/db";
const DAMAGED =
  /is damaged\. This output is of what can still be read[^]*page \d+[^]*last written in revisions \d+ to \d+/;

const folder = mkdtempSync(join(tmpdir(), "walnut-salvage-"));
const runner = new CommandRunner(folder);
const run = (line: string): Promise<CommandOutput> => runner.start(line.split(" ")).ended;
let keptCount: number;

/** Returns the number of keys in the page. */
function zeroPageOf(key: string, path: string): number {
  const bytes = readFileSync(join(folder, path));
  const start = Math.floor(bytes.indexOf(key) / PAGE) * PAGE;
  const count = bytes.readUint16LE(start + 10);
  writeFileSync(join(folder, path), bytes.fill(0, start, start + PAGE));
  return count;
}

/**
 * `data` was restored from `backup.db`, so its log has none of the keys. `damaged.db` lacks the
 * same page.
 */
before(async () => {
  const server = await Walnut.start({
    dataDir: join(folder, "first"),
    member: { segmentBytes: 64 * 1024 },
  });
  try {
    const plain = {
      value: utf8FromText("x".repeat(300)),
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    };
    await Promise.all(
      Array.from({ length: KEYS }, (_, i) =>
        server.client.client.put({ ...plain, key: utf8FromText(`key/${100 + i}`) }),
      ),
    );
    for (const command of ["defrag", "snapshot save backup.db"]) {
      assert.equal((await run(`${command} --endpoints=${server.clientUrls[0]!}`)).code, 0);
    }
  } finally {
    await server.stop();
  }
  assert.equal((await run("snapshot restore backup.db --data-dir data --bump-revision=0")).code, 0);
  cpSync(join(folder, "backup.db"), join(folder, "damaged.db"));
  keptCount = KEYS - zeroPageOf("key/150", "damaged.db");
  zeroPageOf("key/150", `data/${DB}`);
});

after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true, force: true });
});

const exportedCount = ({ stdout }: CommandOutput): number => stdout.split("\n").length - 1;

test("export, sizes, diff and history show what is readable, name the damage, and fail", async () => {
  const exported = await run("export data");
  assert.equal(exportedCount(exported), keptCount);
  const expected: readonly [CommandOutput, RegExp, number][] = [
    [exported, /key\/199/, 1],
    [await run("sizes damaged.db"), new RegExp(`${keptCount} keys`), 1],
    [await run("diff backup.db damaged.db"), /key\/150/, 2],
    [await run("history damaged.db key/199"), /xxx/, 1],
    [await run("history data key/199"), /xxx/, 1],
  ];
  for (const [{ stdout, stderr, code }, shown, expectedCode] of expected) {
    assert.match(stdout, shown);
    assert.match(stderr, DAMAGED);
    assert.equal(code, expectedCode);
  }
});

test("open lists the readable keys, names the damage, and fails when it ends", async () => {
  const { output, ended } = runner.start(["open", "damaged.db"]);
  await until(() => output.stdout.includes("Ctrl-C"), "the address");
  const answer = await fetch(
    `${output.stdout.split("\n")[0]!}api/keys?key=${Buffer.from("key/").toString("base64url")}`,
  )
    .then((response) => response.text())
    .finally(() => runner.interrupt());
  assert.match(answer, /key\/199/);
  assert.equal((await ended).code, 1);
  assert.match(output.stderr, DAMAGED);
});

test("db salvage writes a snapshot that can be restored, but a loss must be accepted", async () => {
  const refused = await run("db salvage damaged.db -o saved.db");
  assert.match(refused.stdout, new RegExp(`keeps ${keptCount} keys[^]*Nothing was written`));
  assert.deepEqual([refused.code, existsSync(join(folder, "saved.db"))], [4, false]);
  assert.equal((await run("db salvage damaged.db -o saved.db --accept-loss")).code, 0);
  assert.match(
    readFileSync(join(folder, "saved.db.lost.jsonl"), "utf8"),
    /^{"key":"key\/100","fate":"stale","revision":2}$/m,
  );
  assert.equal((await run("snapshot restore saved.db --data-dir saved")).code, 0);
  assert.equal(exportedCount(await run("export saved")), keptCount);
  assert.match((await run("db salvage damaged.db -o saved.db")).stderr, /SALVAGE_OUTPUT_EXISTS/);
  assert.match(
    (await run("db salvage damaged.db -o whole.db --from first")).stdout,
    /Nothing is lost/,
  );
  assert.equal((await run("diff backup.db whole.db")).code, 0);
});

test("doctor says what a salvage loses, and --fix carries it out only with --accept-loss", async () => {
  cpSync(join(folder, "data"), join(folder, "lossy"), { recursive: true });
  const refused = await run("doctor lossy --fix");
  assert.match(
    refused.stdout,
    new RegExp(`changed nothing[^]*A salvage keeps ${keptCount} keys[^]*lossy --fix --accept-loss`),
  );
  assert.equal(refused.code, 4);
  const fixed = await run("doctor lossy --fix --accept-loss --json");
  const { verdict, salvage } = JSON.parse(fixed.stdout) as {
    verdict: string;
    salvage: { keyCount: number };
  };
  assert.deepEqual([fixed.code, verdict, salvage.keyCount], [0, "healthy", keptCount]);
  assert.deepEqual(
    readFileSync(join(folder, `lossy/${DB}.broken`)),
    readFileSync(join(folder, `data/${DB}`)),
  );
  assert.ok(existsSync(join(folder, "lossy/member/db.lost.jsonl")));
  assert.equal(exportedCount(await run("export lossy")), keptCount);
});

test("with a backup in --from, the printed command loses nothing", async () => {
  cpSync(join(folder, "data"), join(folder, "filled"), { recursive: true });
  const { stdout, code } = await run("doctor filled --from backup.db");
  assert.equal(code, 3, stdout);
  assert.equal((await run(/walnut (doctor .* --fix)$/m.exec(stdout)![1]!)).code, 0);
  assert.equal(exportedCount(await run("export filled")), KEYS);
});

async function follow(commands: readonly string[]): Promise<void> {
  for (const line of commands) {
    if (line.startsWith("walnut ")) {
      assert.equal((await run(line.slice("walnut ".length))).code, 0, line);
    } else execSync(line);
  }
}

test("without a log and any root page, the first way out ends in a healthy member", async () => {
  cpSync(join(folder, "data"), join(folder, "bare"), { recursive: true });
  rmSync(join(folder, "bare/member/wal"), { recursive: true });
  while (readFileSync(join(folder, `bare/${DB}`)).includes("members_removed")) {
    zeroPageOf("members_removed", `bare/${DB}`);
  }
  const waysOf = async (directory: string) => {
    const { stdout } = await run(`doctor ${directory} --fix --accept-loss --json`);
    const { done, waysOut } = JSON.parse(stdout) as {
      done: string[];
      waysOut: { action: string; title: string; template: string[] }[];
    };
    assert.deepEqual(done, []);
    return waysOut;
  };
  // Only its snapshot file shows that the member is alone.
  cpSync(join(folder, `bare/${DB}`), join(folder, `unknown/${DB}`));
  const [first, ...others] = await waysOf("unknown");
  assert.equal(first!.action, "replace-member");
  assert.ok(
    others.length > 0 &&
      others.every(({ title }) => title.startsWith("Only if no other member is left")),
  );
  const { template } = (await waysOf("bare"))[0]!;
  await follow(
    template.map((line) =>
      line.replaceAll(/\bNAME\b/g, "a").replaceAll(/\bURLS\b/g, "http://127.0.0.1:1"),
    ),
  );
  assert.match(
    (await run("doctor bare")).stdout,
    /^The files are sound: .* may have lost `auth enable`/m,
  );
  assert.equal(exportedCount(await run("export bare")), keptCount);
});

test("a member without root pages whose log has only its IDs gets the db of another member", async () => {
  const peers =
    "--initial-cluster=m1=http://127.0.0.1:1,m2=http://127.0.0.1:2,m3=http://127.0.0.1:3";
  for (const i of [1, 2]) {
    await run(
      `snapshot restore backup.db --data-dir m${i} --name m${i} ${SAME_BUMP} ${peers} --initial-advertise-peer-urls=http://127.0.0.1:${i}`,
    );
  }
  for (const name of readdirSync(join(folder, "m1"), { recursive: true, encoding: "utf8" })) {
    if (name.endsWith(".snap")) rmSync(join(folder, "m1", name));
    if (name.endsWith(".wal")) truncateSync(join(folder, "m1", name), 100);
  }
  while (readFileSync(join(folder, `m1/${DB}`)).includes("members_removed")) {
    zeroPageOf("members_removed", `m1/${DB}`);
  }
  const { code, stdout } = await run("doctor m1 m2 --fix --accept-loss");
  assert.equal(code, 0, stdout);
  assert.equal((await run("diff m1 m2")).code, 0);
});

test("a member of a larger cluster is not called healthy alone, and not salvaged in place, but the printed commands make a new cluster", async () => {
  const peers = "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";
  await run(
    `snapshot restore backup.db --data-dir a --name a ${SAME_BUMP} ${peers} --initial-advertise-peer-urls=http://127.0.0.1:1`,
  );
  const sound = await run("doctor a");
  assert.match(
    sound.stdout,
    /^The files are sound: no repair is needed\.\nIt is one of 3 voters, and cannot serve without another one\.$/m,
  );
  assert.doesNotMatch(sound.stdout, /Healthy/);
  assert.equal(sound.code, 0);
  assert.match(
    (await run("doctor a --json")).stdout,
    /"verdict":"healthy","quorum":{"voters":3,"othersNeeded":1}/,
  );
  zeroPageOf("key/150", `a/${DB}`);
  const { stdout } = await run("doctor a --fix --accept-loss --json");
  const { done, waysOut } = JSON.parse(stdout) as {
    done: string[];
    waysOut: { action: string; commands: string[] }[];
  };
  assert.deepEqual(
    [done, waysOut.map(({ action }) => action)],
    [[], ["replace-member", "salvage-new-cluster"]],
  );
  await follow(waysOut[1]!.commands);
  const alone = await run("doctor a");
  assert.deepEqual([alone.code, /^Healthy: /m.test(alone.stdout)], [0, true]);
  assert.equal(exportedCount(await run("export a")), keptCount);
});

test("the only voter beside a learner keeps an entry whose commit is not in its log", async () => {
  const server = await Walnut.start({
    dataDir: join(folder, "voter"),
    member: { segmentBytes: 64 * 1024 },
  });
  await run(`put large-key ${"x".repeat(2_000)} --endpoints=${server.clientUrls[0]!}`);
  const added = await run(
    `member add b --learner --peer-urls=http://127.0.0.1:${await freePort()} --endpoints=${server.clientUrls[0]!}`,
  );
  await server.stop();
  assert.equal(added.code, 0, added.stderr);
  const { writer, contents } = await openWal(nodePlatform(), join(folder, "voter/member/wal"), {
    index: 0,
    term: 0,
  });
  const index = contents.entries.length + 1;
  await writer.save(undefined, [
    { type: 0, term: contents.hardState.term, index, data: new Uint8Array(0) },
  ]);
  await writer.close();
  zeroPageOf("large-key", `voter/${DB}`);
  const { code, stdout, stderr } = await run("db salvage voter --accept-loss --json -o voter.db");
  assert.equal(code, 0, stderr);
  assert.equal((JSON.parse(stdout) as { index: number }).index, index);
});
