import assert from "node:assert/strict";
import { test } from "node:test";
import { WalFixture } from "../../storage/wal/test-support/fixture.ts";
import { fetchArchive, neededFiles } from "./fetch.ts";
import { maybeReadText } from "./layout.ts";
import { verifyArchive, type VerifyDependencies } from "./verify.ts";

const name = (a: number, b: number, suffix: string): string =>
  `${a.toString(16).padStart(16, "0")}-${b.toString(16).padStart(16, "0")}.${suffix}`;

test("only the files are fetched that a recovery from an entry on needs", () => {
  const segments = [0, 1, 2, 3].flatMap((at) => [
    name(at, at * 10, "txt"),
    name(at, at * 10, "wal"),
  ]);
  const all = [...segments, name(15, 16, "db"), name(25, 26, "db")];
  assert.deepEqual(neededFiles(all, 0), all);
  assert.deepEqual(neededFiles(all, 15), [
    ...segments.slice(2),
    name(15, 16, "db"),
    name(25, 26, "db"),
  ]);
  assert.deepEqual(neededFiles(all, undefined), [...segments.slice(4), name(25, 26, "db")]);
});

test("a partial copy is fetched under the segment's name, and is replaced until the finished segment is there", async () => {
  const { disk } = new WalFixture();
  const segment = name(0, 0, "wal");
  /** Each stored file has its own name as its content, and the list has one name. */
  const fetchWith = async (listed: string): Promise<readonly string[]> => {
    const restore = async (path: string, wanted: string): Promise<void> =>
      disk.writeAll(
        `/data/new/${path}`,
        Buffer.from(wanted === "carried.txt" ? `${listed}\n` : wanted),
      );
    return (await fetchArchive(disk, "/data/new", restore, 0)).fetched;
  };
  for (const listed of [`${segment}.partial1`, `${segment}.partial2`, segment]) {
    assert.deepEqual(await fetchWith(listed), [listed]);
    assert.equal(await maybeReadText(disk, `/data/new/wal/${segment}`), listed);
  }
  assert.deepEqual(await fetchWith(segment), []);
});

test("a restore command that fails is reported with the file and the way out", async () => {
  const { disk } = new WalFixture();
  await assert.rejects(
    fetchArchive(disk, "/data/new", () => Promise.reject(new Error("`false`: exit code 1")), 0),
    {
      code: "ARCHIVE_FETCH_FAILED",
      message: /cannot fetch carried\.txt: `false`: exit code 1\. Check that --restore-command/,
    },
  );
});

test("a directory that is not an archive is rejected with the form of a backup's URL", async () => {
  const { disk } = new WalFixture();
  await assert.rejects(
    verifyArchive({ disk } as unknown as VerifyDependencies, "/data", { scratch: "/data" }),
    {
      message: /is not an archive: .*file:\/\/\/path/,
    },
  );
});
