/**
 * Bugs in elections. Raft's search over schedules must find each of them by what a client sees
 * (`schedules.long.test.ts`).
 */
import type { Canary } from "./canary.ts";

const EARLY_REQUESTS: Canary["changes"] = [
  {
    file: "src/raft/message-kinds.ts",
    find: "type === MessageType.vote || type === MessageType.preVote ||",
    replace: "",
  },
  {
    file: "src/raft/core.ts",
    find: "isCandidate && !this.tracker.votes.has(this.id)",
    replace: "false",
  },
];

export const VOTES_BEFORE_WRITE: Canary = {
  name: "votes-asked-before-the-write",
  what: "a candidate asks for votes before its term and its log are durable",
  changes: EARLY_REQUESTS,
};

export const ONLY_OWN_VOTE_AWAITED: Canary = {
  name: "only-own-vote-awaited",
  what: "a candidate asks for votes at once, but leads only when its own vote is durable",
  changes: [
    ...EARLY_REQUESTS,
    {
      file: "src/raft/roles/candidate.ts",
      find: 'result === "won"',
      replace: 'result === "won" && (core.role !== "candidate" || core.tracker.votes.has(core.id))',
    },
  ],
};

/** Simulated members change too rarely to meet it. */
export const TWO_CHANGES_BEHIND: Canary = {
  name: "campaign-two-changes-behind",
  what: "a member that has lost its commit index counts votes by a configuration that is two changes old",
  changes: [
    { file: "src/raft/roles/election.ts", find: "commitEarlierConfChanges(core);", replace: "" },
  ],
};

/** `read-on-a-lease` is the same bug in a member. */
export const LEASE_READS: Canary = {
  name: "lease-based-reads",
  what: "a leader answers reads until its check of the quorum fails",
  changes: [
    {
      file: "src/raft/config.ts",
      find: '?? "safe"',
      replace: '?? (checkQuorum ? "lease-based" : "safe")',
    },
  ],
};
