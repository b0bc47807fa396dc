/**
 * Carries out the plan of `walnut auth import`. Each step of the plan is one change of a user or a
 * role (`plan-steps.ts`). It stops if another client changes a user or a role meanwhile.
 *
 * The Auth service has no conditional writes. But each change increments the auth revision by one,
 * so an unexpected revision shows that somebody else has changed something. The revision is checked
 * before each step, and after the last step.
 */
import { concatBytes, equalBytes } from "../../../base/binary/bytes.ts";
import { hasKey, type KeyRange } from "../../../base/key-ranges.ts";
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type * as authpb from "../../../base/proto/generated/authpb/auth.ts";
import type { Client } from "../../../client/client.ts";
import { ImportError } from "../errors.ts";
import { ACCESS_TYPES, type Permission, rangeIdOf } from "./access.ts";
import type { Step } from "./plan-steps.ts";
import { readAuthRevision, readPermissions } from "./read-cluster.ts";

const { methods } = AuthDefinition;

export interface ApplyOptions {
  /** Called after each step. */
  readonly onApplied: () => void;
  /** Stops the work between two steps. */
  readonly signal?: AbortSignal;
}

/**
 * Applies the steps in order. After a failure, the earlier steps stay applied.
 *
 * @param authRevision the auth revision of the state from which the steps were planned
 * @throws ImportError if somebody else changes a user or a role, RpcError, or the signal's reason
 */
export async function applySteps(
  client: Client,
  authRevision: number,
  steps: readonly Step[],
  { onApplied, signal }: ApplyOptions,
): Promise<void> {
  const writer = new AuthWriter(client, authRevision);
  for (const step of steps) {
    signal?.throwIfAborted();
    await writer.checkRevision();
    await writer.apply(step);
    onApplied();
  }
  await writer.checkRevision();
}

/** Changes users and roles, and counts its changes to know which auth revision to expect. */
class AuthWriter {
  readonly #client: Client;
  /**
   * The auth revision at which the plan was made, plus the number of changes that this writer has
   * made.
   */
  #expectedRevision: number;

  constructor(client: Client, authRevision: number) {
    this.#client = client;
    this.#expectedRevision = authRevision;
  }

  /** @throws ImportError if the cluster has changes that this writer has not made */
  async checkRevision(): Promise<void> {
    if ((await readAuthRevision(this.#client)) === this.#expectedRevision) return;
    const finding =
      "somebody has changed the users or roles since the plan was made, so nothing more was written";
    throw new ImportError("IMPORT_CONFLICT", {
      finding,
      advice: "review the new plan with --dry-run",
    });
  }

  apply(step: Step): Promise<void> {
    switch (step.kind) {
      case "create user": {
        const withoutPassword = { password: "", hashedPassword: "", options: { noPassword: true } };
        return this.#countChange(
          this.#client.auth(methods.userAdd, { name: step.user, ...withoutPassword }),
        );
      }
      case "delete user":
        return this.#countChange(this.#client.auth(methods.userDelete, { name: step.user }));
      case "create role":
        return this.#countChange(this.#client.auth(methods.roleAdd, { name: step.role }));
      case "delete role":
        return this.#countChange(this.#client.auth(methods.roleDelete, { role: step.role }));
      case "grant role":
        return this.#countChange(
          this.#client.auth(methods.userGrantRole, { user: step.user, role: step.role }),
        );
      case "revoke role":
        return this.#countChange(
          this.#client.auth(methods.userRevokeRole, { name: step.user, role: step.role }),
        );
      case "grant permission":
        return this.#grant(step.role, step.permission);
      case "revoke permission":
        return this.#revoke(step.role, step.permission);
      case "reduce permission":
        return this.#reduce(step.role, step.permission);
    }
  }

  /**
   * Reduces a `readwrite` permission to `read` or `write`. The access that remains is never denied
   * in between.
   */
  async #reduce(role: string, permission: Permission): Promise<void> {
    // 1. A grant usually replaces the type of its range, and then nothing more is needed.
    await this.#grant(role, permission);
    const present = await readPermissions(this.#client, role);
    if (present.get(rangeIdOf(permission))?.type === permission.type) return;

    // 2. If the role has another range with the same first key, etcd may have added a second entry
    //    instead. Only a revocation removes the wider entry, and it removes the new entry, too. So
    //    first grant substitutes: other ranges with the same keys, unless the role has them
    //    already.
    const substitutes = substituteRanges(permission).filter((range) => {
      const presentType = present.get(rangeIdOf(range))?.type;
      return presentType !== permission.type && presentType !== "readwrite";
    });
    // A substitute that the role has with the opposite type would be overwritten by the grant.
    if (substitutes.some((range) => present.has(rangeIdOf(range)))) throw cannotReduceError(role);
    for (const range of substitutes) await this.#grant(role, { ...range, type: permission.type });

    // 3. Replace both entries by the reduced permission, and remove the substitutes again.
    await this.#revoke(role, permission);
    await this.#grant(role, permission);
    for (const range of substitutes) await this.#revoke(role, range);
  }

  #grant(role: string, { type, key, rangeEnd }: Permission): Promise<void> {
    const perm = { permType: ACCESS_TYPES.indexOf(type) as authpb.Permission_Type, key, rangeEnd };
    return this.#countChange(this.#client.auth(methods.roleGrantPermission, { name: role, perm }));
  }

  #revoke(role: string, { key, rangeEnd }: KeyRange): Promise<void> {
    return this.#countChange(
      this.#client.auth(methods.roleRevokePermission, { role, key, rangeEnd }),
    );
  }

  /** Waits for a request that changes a user or a role, and then expects one more revision. */
  async #countChange(change: Promise<unknown>): Promise<void> {
    await change;
    this.#expectedRevision++;
  }
}

/** Returns ranges that differ from the given range, and together have exactly its keys. */
function substituteRanges(range: KeyRange): KeyRange[] {
  const { key, rangeEnd } = range;
  const nextKey = concatBytes([key, Uint8Array.of(0)]);

  // The range `[key, nextKey)` has a single key, which can also be written without an end.
  if (equalBytes(rangeEnd, nextKey)) return [{ key, rangeEnd: new Uint8Array(0) }];

  // Any other range is split into its first key and the rest, if there is a rest.
  const firstKey = { key, rangeEnd: nextKey };
  return hasKey(range, nextKey) ? [firstKey, { key: nextKey, rangeEnd }] : [firstKey];
}

function cannotReduceError(role: string): ImportError {
  const finding = `a permission of the role ${role} cannot be reduced without denying its users for a moment`;
  const advice = "rename the role in the file, and import it with --prune";
  return new ImportError("IMPORT_CONFLICT", { finding, advice });
}
