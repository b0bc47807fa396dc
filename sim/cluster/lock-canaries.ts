/** Bugs in locks and elections, which the clients of `lock-clients.ts` must detect. */
import type { Canary } from "./canary.ts";

const file = "src/server/concurrency/candidates.ts";

export const LOCK_CANARIES: readonly Canary[] = [
  {
    name: "late-call-deletes-holder",
    what: "a call that was given up, and reaches the log after its repeat, deletes the key that it finds",
    members: 3,
    changes: [
      {
        file,
        find: "if (existing !== undefined) {",
        replace: `if (existing !== undefined) {
          const late = { compare: [isModifiedAt(key, existing.modRevision)], success: [deleteOp(key)], failure: [] };
          if (isAbandoned(context)) await this.#cleanUp(late, context);`,
      },
    ],
  },
];
