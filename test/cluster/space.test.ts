/** Autopilot keeps `db` within its quota, and leaves an alarm only while it is right. */
import test from "node:test";
import { skipReason } from "../support/binaries.js";
import { fillAndFree } from "./space.js";

const SMALL = { quotaBytes: 4e6, liveBytes: 2e5, writtenBytes: 12e6, valueBytes: 40_000, inFlight: 16, staysMs: 0 };

test("a lone member takes three times its quota; its alarm comes with live data, and goes with it", async (t) => {
  await fillAndFree({ ...SMALL, members: 1, hasEtcdLeader: false }, (text) => t.diagnostic(text));
});

test("so do two members whose leader is real etcd", { skip: skipReason() }, async (t) => {
  await fillAndFree({ ...SMALL, members: 3, hasEtcdLeader: true }, (text) => t.diagnostic(text));
});
