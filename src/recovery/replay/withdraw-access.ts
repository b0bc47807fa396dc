/**
 * Keeps the recovery of an earlier state from giving back access that was withdrawn since.
 *
 * An earlier state has its own users, passwords and permissions. Restoring it would bring back a
 * deleted user, or a password that has leaked. So the recovered state is compared with the newest
 * state, and loses all access that the newest state lacks. The comparison needs no log, so it also
 * finds changes that were made in a gap of the log.
 *
 * It grants nothing, because an intruder may have made the later grants. The one exception is the
 * user root, without whom authentication cannot be enabled.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { CodedError } from "../../base/errors.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { silentLog } from "../../base/platform/log.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import {
  Permission_Type,
  type Permission,
  type Role,
  type User,
} from "../../base/proto/generated/authpb/auth.ts";
import { AuthTables } from "../../server/auth/auth-tables.ts";
import { ROOT } from "../../server/auth/caller.ts";
import { PermittedRanges } from "../../server/auth/permitted-ranges.ts";
import { databasePoint } from "../../storage/data-directory/database-facts.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { BackendError } from "../../storage/mvcc/errors.ts";
import { Backend, BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { type Access, accessOf } from "../restore/access-changes.ts";
import { NO_TOKENS, scratchEngine, type StateMachineDependencies } from "./state-machine.ts";

/** The users and roles in a database file. */
export interface StoredAccess extends Access {
  readonly authRevision: number;
  /** The consistent index of the file. */
  readonly index: number;
}

/** How the users and roles of a recovered state relate to the newest users and roles. */
export interface LaterAccess {
  /** A clause for each withdrawal that was repeated in the recovered state. */
  readonly withdrawals: readonly string[];
  /** The users and roles of the recovered state, after these withdrawals. */
  readonly restored: Access;
  readonly newest: Access;
}

/** The flag `--restore-access`, which every recovery has that knows a later state. */
export interface AccessOption {
  /** Leaves the users and roles as they were at the recovered point in time. */
  readonly restoreAccess?: boolean | undefined;
}

const { READ, WRITE, READWRITE } = Permission_Type;

/**
 * Classifies an error that occurred while the newest state was being read. It returns an error that
 * is about damage, because damage after the target must not prevent a recovery. It throws any other
 * error, such as that of a failing disk, because another attempt may be able to read more.
 *
 * @param isTransient whether the caller knows that the error is worth a retry
 */
export function mustBeDamage(error: unknown, isTransient = false): CodedError<string> {
  if (!(error instanceof CodedError)) throw error;

  const isWorthRetry = isTransient || error instanceof DiskError || error instanceof BackendError;
  if (!isWorthRetry) return error;
  error.addAdvice(
    "The newest state was being read, to see which access was withdrawn since, and that needs free space for its db. " +
      "With --restore-access, the users and roles stay as they were at the chosen point in time instead",
  );
  throw error;
}

/**
 * Reads the users and roles of a database file.
 *
 * @throws BoltError, DiskError
 */
export function readAccess(
  dependencies: StateMachineDependencies,
  path: string,
): Promise<StoredAccess> {
  return withDatabaseFile(dependencies, path, (read) => {
    const { get, keys } = tableOf(read);
    const readOnlyTable: BucketTable = {
      // Values are copied, because they are used after the file is closed.
      get: (bucket, key) => get(bucket, key)?.slice(),
      keys,
      // `AuthTables` stores a first revision in an empty table. That write can be dropped.
      put() {},
      delete() {},
    };
    const auth = new AuthTables(readOnlyTable, NO_TOKENS, silentLog);
    return {
      ...accessOf(auth),
      authRevision: auth.revision,
      index: databasePoint(read).consistentIndex,
    };
  });
}

/**
 * Withdraws the access that `newest` lacks in the database at `path`, unless `restoreAccess` is
 * set. The file must not be in use, and must not have its SHA-256 yet.
 *
 * @throws BoltError, DiskError
 */
export async function withdrawAccessIn(
  dependencies: StateMachineDependencies,
  path: string,
  newest: StoredAccess,
  { restoreAccess }: AccessOption,
): Promise<LaterAccess> {
  // Opening the file for writing reads all of it, and most clusters use no authentication at all.
  const earlier = await readAccess(dependencies, path);
  const hasNothingToWithdraw = !newest.isEnabled && earlier.users.size + earlier.roles.size === 0;
  if (restoreAccess === true || hasNothingToWithdraw) {
    return { withdrawals: [], restored: earlier, newest };
  }

  const platform = { ...dependencies, log: silentLog };
  const backend = await Backend.open(platform, path, { engine: scratchEngine() });
  let withdrawals: string[];
  try {
    const auth = new AuthTables(backend, NO_TOKENS, silentLog);
    withdrawals = withdrawAccess(auth, newest);
    if (withdrawals.length > 0) {
      // A JWT that was issued before its user's password changed must stay invalid.
      auth.rejectCallersBefore(newest.authRevision);
      // No replay may start from this file, because it would check the later entries of the log
      // against other permissions than the cluster did.
      backend.delete(BUCKETS.meta, META_KEYS.consistentIndex);
    }
  } finally {
    await backend.close();
  }
  return { withdrawals, restored: await readAccess(dependencies, path), newest };
}

/** Removes all access from `auth` that `newest` lacks. Returns a clause for each change. */
export function withdrawAccess(auth: AuthTables, newest: Access): string[] {
  const changes: string[] = [];
  for (const name of auth.userNames()) {
    changes.push(...withdrawFromUser(auth, name, newest.users.get(name)));
  }
  for (const name of auth.roleNames()) {
    changes.push(...withdrawFromRole(auth, name, newest.roles.get(name)));
  }
  if (newest.isEnabled && !auth.isEnabled) {
    enableAuthentication(auth, newest.users.get(ROOT)!);
    changes.push("enabled authentication, with the newest password of root");
  }
  return changes;
}

/** Whether a user or a role cannot be deleted. That is so for root while authentication is on. */
function isRequiredRoot(auth: AuthTables, name: string): boolean {
  return auth.isEnabled && name === ROOT;
}

function hasPassword({ options }: User): boolean {
  return options?.noPassword !== true;
}

function quoted(name: string): string {
  return JSON.stringify(name);
}

function withdrawFromUser(auth: AuthTables, name: string, newest: User | undefined): string[] {
  const earlier = auth.mustUser(name);

  // Whether a user has a password can only change if it is deleted and added again.
  const wasDeleted = newest === undefined || hasPassword(newest) !== hasPassword(earlier);
  if (wasDeleted && !isRequiredRoot(auth, name)) {
    auth.deleteUser(name);
    return [`deleted the user ${quoted(name)}`];
  }
  if (newest === undefined) return [];

  const changes: string[] = [];
  if (hasPassword(earlier) && !equalBytes(earlier.password, newest.password)) {
    auth.changePassword({ name, password: "", hashedPassword: base64FromBytes(newest.password) });
    changes.push(`gave the user ${quoted(name)} its newest password`);
  }
  for (const role of earlier.roles) {
    const isRequired = isRequiredRoot(auth, name) && role === ROOT;
    if (newest.roles.includes(role) || isRequired) continue;
    auth.revokeRole({ name, role });
    changes.push(`revoked the role ${quoted(role)} from the user ${quoted(name)}`);
  }
  return changes;
}

function withdrawFromRole(auth: AuthTables, role: string, newest: Role | undefined): string[] {
  if (newest === undefined) {
    if (isRequiredRoot(auth, role)) return [];
    auth.deleteRole(role);
    return [`deleted the role ${quoted(role)}`];
  }

  // A range keeps a right only if the newest role has that right on the whole range.
  const earlier = auth.mustRole(role);
  const earlierRightsOn = rightsLookupOf(earlier);
  const newestRightsOn = rightsLookupOf(newest);
  const changes: string[] = [];
  for (const range of distinctRanges(earlier)) {
    const earlierRights = earlierRightsOn(range);
    const newestRights = newestRightsOn(range);
    const keptRights = earlierRights.filter((right) => newestRights.includes(right));
    if (keptRights.length === earlierRights.length) continue;

    auth.revokePermission({ role, ...range });
    for (const permType of keptRights) {
      auth.grantPermission({ name: role, perm: { ...range, permType } });
    }
    changes.push(`revoked a permission of the role ${quoted(role)}`);
  }
  return changes;
}

/** Returns one permission per range. A role may list a range twice, and a revocation drops both. */
function distinctRanges({ keyPermission }: Role): Permission[] {
  const rangeText = ({ key, rangeEnd }: Permission): string =>
    JSON.stringify([key, rangeEnd].map(base64FromBytes));
  const byRange = new Map(keyPermission.map((permission) => [rangeText(permission), permission]));
  return [...byRange.values()];
}

/** Returns a function that lists which of READ and WRITE a role has on the whole of a range. */
function rightsLookupOf({ keyPermission }: Role): (range: Permission) => Permission_Type[] {
  const rangesByRight = [READ, WRITE].map((right) => ({
    right,
    ranges: new PermittedRanges(
      keyPermission.filter(({ permType }) => permType === right || permType === READWRITE),
    ),
  }));
  return ({ key, rangeEnd }) =>
    rangesByRight
      .filter(({ ranges }) => ranges.covers(latin1FromBytes(key), latin1FromBytes(rangeEnd)))
      .map(({ right }) => right);
}

/** Enables authentication. That needs the user root with the role root, so it adds them first. */
function enableAuthentication(auth: AuthTables, newestRoot: User): void {
  const { options, password } = newestRoot;
  if (auth.user(ROOT) === undefined) {
    auth.addUser({ name: ROOT, options, password: "", hashedPassword: base64FromBytes(password) });
  }
  auth.grantRole({ user: ROOT, role: ROOT });
  auth.enable();
}
