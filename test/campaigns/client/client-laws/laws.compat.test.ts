/** The short form of the campaign `client-laws`. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { HANG_MS } from "../../../../src/base/test-support/until.ts";
import * as adapter from "../../../../src/client/etcd3/exports.ts";
import * as own from "../../../../src/client/exports.ts";
import { reference, skipReason, walnut } from "../../../support/binaries.ts";
import { TestServers } from "../../../support/servers.ts";
import { playRounds } from "./rounds.ts";

describe(
  "locks, elections and watches obey their laws on all three interfaces",
  { skip: skipReason(), concurrency: true },
  () => {
    for (const [seed, server] of [walnut, reference].entries()) {
      test(server.name, async (t) => {
        const settings = {
          binary: server(),
          library: { own, adapter },
          seed,
          rounds: 3,
          patienceMs: HANG_MS,
        };
        for await (const results of playRounds(TestServers.for(t), settings)) {
          assert.deepEqual(
            results.filter(({ breach }) => breach !== undefined),
            [],
          );
        }
      });
    }
  },
);
