import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { makeDirectories } from "../../base/platform/make-directories.ts";
import { maybeSignOfData } from "./signs-of-data.ts";

/** Returns the directory that is named for the data directory `/lib/etcd`, if `path` has a `db`. */
async function signAt(path: string, doesAutopilotRestore = false): Promise<string | undefined> {
  const disk = new SimDisk();
  await makeDirectories(disk, `${path}/snap`);
  disk.writeAll(`${path}/snap/db`, Uint8Array.of(1));
  const sign = await maybeSignOfData(disk, "/lib/etcd", doesAutopilotRestore);
  return sign?.finding.match(/\/\S+/)![0];
}

test("a member's files above or below the data directory are a sign", async () => {
  for (const path of ["/lib/member", "/lib/etcd", "/lib/etcd/default/member"]) {
    assert.equal(await signAt(path), path);
  }
});

test("a sibling, and files that were moved aside, are no sign", async () => {
  for (const path of ["/lib/m2/member", "/lib/etcd.old/member", "/lib/etcd/member.old"]) {
    assert.equal(await signAt(path), undefined, path);
  }
});

test("a file server's snapshot of the volume is no sign", async () => {
  assert.equal(await signAt("/lib/etcd/.snapshot/hourly.0/member"), undefined);
});

test("a killed restore is a sign, unless it is autopilot's to finish", async () => {
  for (const [directory, rest, isOfAutopilot] of [
    ["/lib/etcd.restoring", "/member", false],
    ["/lib/etcd/member.restoring", "/member", false],
    ["/lib/etcd/member.restoring", "/data/member", true],
    ["/lib/etcd/member.restored", "", true],
  ] as const) {
    assert.equal(await signAt(directory + rest), directory);
    assert.equal(await signAt(directory + rest, true), isOfAutopilot ? undefined : directory);
  }
});
