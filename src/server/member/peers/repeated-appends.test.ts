import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../../../sim/clock.ts";
import { Membership } from "../../../storage/membership/membership.ts";
import type {
  Peers,
  PeerReceiver,
  PeerTransport,
} from "../../../storage/membership/peer-transport.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { EntryType, makeMessage, type Message, MessageType } from "../../../base/proto/raft.ts";
import type { Abstention } from "../start/abstention.ts";
import { PeerLinks } from "./peer-links.ts";

function append(to: bigint, index: number, bytes: number): Message {
  const entries = [
    { type: EntryType.normal, term: 1, index: index + 1, data: new Uint8Array(bytes) },
  ];
  return makeMessage({ type: MessageType.append, from: 1n, to, term: 1, index, entries });
}

test("the entries of a large append are repeated only after a response; all others are sent", () => {
  const clock = new SimClock();
  let sent = 0;
  const peers: Partial<Peers> = {
    send: (messages) => {
      sent += messages[0]!.entries.length;
    },
  };
  const links = new PeerLinks({
    localIdentity: { memberId: 1n, clusterId: 1n },
    transport: { connect: () => peers } as Partial<PeerTransport> as PeerTransport,
    clock,
    membership: new Membership({ clusterId: 1n, localId: 1n }, silentLog),
    abstention: { isActive: false } as Abstention,
    currentTables: { appliedIndex: 0 },
    othersRemovedIndex: 0,
    diskStall: { recentWaitMs: 0 },
    onUnreadableEntries: () => assert.fail("no entry is read"),
    failureHandler: { fail: assert.ifError },
  });
  links.connect({} as PeerReceiver, []);
  const sentOfTen = (message: (count: number) => Message): number => {
    sent = 0;
    for (let count = 0; count < 10; count++) links.send([message(count)]);
    return sent;
  };
  const probe = (): Message => append(2n, 7, 500_000);
  assert.equal(sentOfTen(probe), 1);
  links.repeatedAppends.onAccepted(2n);
  assert.equal(sentOfTen(probe), 1, "they were lost");
  assert.equal(
    sentOfTen((count) => append(BigInt(3 + count), 7, 500_000)),
    10,
    "to different members",
  );
  assert.equal(
    sentOfTen((count) => append(2n, 8 + count, 500_000)),
    10,
    "with different entries",
  );
  assert.equal(
    sentOfTen(() => append(2n, 30, 100)),
    10,
    "small ones",
  );
});
