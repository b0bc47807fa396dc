/** The order of the steps of `walnut auth import`, judged by a model that tries single keys. */
import assert from "node:assert/strict";
import test from "node:test";
import * as fc from "fast-check";
import { hasKey, prefixEnd } from "../../../base/key-ranges.ts";
import { ImportError } from "../errors.ts";
import { type Access, ACCESS_TYPES, permissionsOf, rangeIdOf } from "./access.ts";
import { orderSteps } from "./order-steps.ts";
import { planSteps, type Step, type UnlistedPolicy } from "./plan-steps.ts";
import { stepText } from "./step-text.ts";

const ROLES = ["r1", "r2", "r3"];
const RANGES = [
  ["a/", ""],
  ["a/", "a0"],
  ["a/x/", "a/x0"],
  ["a/x/", "c"],
  ["b/", "b0"],
  ["c", "\0"],
].map(([key, rangeEnd]) => ({ key: Buffer.from(key!), rangeEnd: Buffer.from(rangeEnd!) }));

/** A key from each part into which `RANGES` divide all keys. */
const KEYS = ["0", "a/", "a/a", "a/x/", "a/y", "a1", "b/", "b1", "c"];

const anyPermissions = fc
  .array(fc.tuple(fc.constantFrom(...ACCESS_TYPES), fc.constantFrom(...RANGES)), { maxLength: 3 })
  .map((pairs) => permissionsOf(pairs.map(([type, range]) => ({ type, ...range }))));

const anyRoleNames = fc.oneof(
  { arbitrary: fc.subarray(ROLES), weight: 9 },
  { arbitrary: fc.subarray([...ROLES, "root"]), weight: 1 },
);

const anyAccess = fc
  .tuple(
    fc.dictionary(fc.constantFrom(...ROLES), anyPermissions),
    fc.dictionary(fc.constantFrom("ann", "bob", "cy"), anyRoleNames),
  )
  .map(([roles, users]): Access => {
    const exists = (role: string): boolean => role === "root" || role in roles;
    return {
      roles: new Map(Object.entries(roles)),
      users: new Map(
        Object.entries(users).map(([user, names]) => [user, new Set(names.filter(exists))]),
      ),
    };
  });

/** Returns the state after a step, and fails where a server would reject the step. */
function stateAfter(state: Access, step: Step): Access {
  const users = new Map([...state.users].map(([user, names]) => [user, new Set(names)]));
  const roles = new Map([...state.roles].map(([role, granted]) => [role, new Map(granted)]));
  switch (step.kind) {
    case "create user":
      users.set(step.user, new Set());
      break;
    case "delete user":
      assert.ok(users.delete(step.user));
      break;
    case "create role":
      roles.set(step.role, new Map());
      break;
    case "delete role":
      assert.ok(roles.delete(step.role));
      for (const names of users.values()) names.delete(step.role);
      break;
    case "grant role":
      assert.ok(step.role === "root" || roles.has(step.role));
      users.get(step.user)!.add(step.role);
      break;
    case "revoke role":
      assert.ok(users.get(step.user)!.delete(step.role));
      break;
    case "grant permission":
    case "reduce permission":
      roles.get(step.role)!.set(rangeIdOf(step.permission), step.permission);
      break;
    case "revoke permission":
      assert.ok(roles.get(step.role)!.delete(rangeIdOf(step.permission)));
  }
  return { users, roles };
}

/** Returns all that is allowed, in texts such as `ann read a/`. */
function allowedIn({ users, roles }: Access): Set<string> {
  const allowed = new Set<string>();
  for (const [user, names] of users) {
    const permissions = [...names].flatMap((role) => [...(roles.get(role)?.values() ?? [])]);
    if (names.has("root")) allowed.add(`${user} administer`);
    for (const key of KEYS) {
      for (const verb of ["read", "write"]) {
        const isGranted = permissions.some(
          (permission) => permission.type.includes(verb) && hasKey(permission, Buffer.from(key)),
        );
        if (isGranted || names.has("root")) allowed.add(`${user} ${verb} ${key}`);
      }
    }
  }
  return allowed;
}

/** Returns the states of an import, from the first to the last. */
function statesOf(present: Access, listed: Access, unlisted: UnlistedPolicy): Access[] {
  const states = [present];
  for (const step of orderSteps(planSteps(present, listed, unlisted), present)) {
    states.push(stateAfter(states.at(-1)!, step));
  }
  assert.deepEqual(planSteps(states.at(-1)!, listed, unlisted), []);
  return states;
}

/** Builds users and roles from the names of each user's roles, and each role's prefixes. */
function accessOf(
  users: Readonly<Record<string, readonly string[]>>,
  roles: Readonly<Record<string, readonly string[]>>,
): Access {
  const rangeOf = (prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } => {
    const key = Buffer.from(prefix);
    return { key, rangeEnd: prefixEnd(key) };
  };
  return {
    users: new Map(Object.entries(users).map(([user, names]) => [user, new Set(names)])),
    roles: new Map(
      Object.entries(roles).map(([role, prefixes]) => [
        role,
        permissionsOf(prefixes.map((prefix) => ({ type: "read", ...rangeOf(prefix) }))),
      ]),
    ),
  };
}

const linesOf = (present: Access, listed: Access): string[] =>
  orderSteps(planSteps(present, listed, "prune"), present).map(stepText);

test("after each step, a user has what it keeps, and nothing beyond the old and the new", async () => {
  const anyPolicy = fc.constantFrom<UnlistedPolicy>("keep", "prune");
  const property = fc.property(anyAccess, anyAccess, anyPolicy, (present, listed, unlisted) => {
    let states: Access[];
    try {
      states = statesOf(present, listed, unlisted);
    } catch (error) {
      fc.pre(!(error instanceof ImportError));
      throw error;
    }
    const before = allowedIn(present);
    const after = allowedIn(states.at(-1)!);

    // An import may be interrupted in each state. A second import must then find an order, too.
    for (const state of states.flatMap((start) => statesOf(start, listed, unlisted))) {
      const allowed = allowedIn(state);
      assert.deepEqual([...allowed.difference(before).difference(after)], []);
      assert.deepEqual([...before.intersection(after).difference(allowed)], []);
    }
  });
  const numRuns = process.env["WALNUT_CASES"] === "all" ? 20_000 : 300;
  await fc.assert(property, { numRuns, maxSkipsPerRun: 1 });
});

test("a role is widened after its leaver has left, and before its newcomer joins", () => {
  const present = accessOf({ ann: ["team"], bob: [], cy: ["team"] }, { team: ["a/x/", "b/"] });
  const listed = accessOf({ ann: [], bob: ["team"], cy: ["team"] }, { team: ["a/"] });
  assert.deepEqual(linesOf(present, listed), [
    "revoke  user ann  role team",
    "grant   role team  { access: read, prefix: a/ }",
    "revoke  role team  { access: read, prefix: a/x/ }",
    "revoke  role team  { access: read, prefix: b/ }",
    "grant   user bob  role team",
  ]);
});

test("a newcomer waits for its role to shrink, even if another role will give it the same", () => {
  const present = accessOf({ ann: ["r2"], cy: [] }, { r1: ["b/"], r2: ["a/"] });
  const listed = accessOf({ ann: ["r1"], cy: ["r1", "r2"] }, { r1: ["a/"], r2: ["b/"] });
  for (const state of statesOf(present, listed, "keep")) statesOf(state, listed, "keep");
});

test("a plan without a safe order is rejected, and works once the roles have new names", () => {
  const present = accessOf({ ann: ["r1"], bob: ["r2"] }, { r1: ["a/"], r2: ["b/"] });
  const swapped = accessOf({ ann: ["r2"], bob: ["r1"] }, { r1: ["b/"], r2: ["a/"] });
  assert.throws(() => linesOf(present, swapped), {
    code: "IMPORT_REFUSED",
    message: /nothing was written.*\(r1, r2\).*new names/,
  });
  statesOf(present, accessOf({ ann: ["n2"], bob: ["n1"] }, { n1: ["b/"], n2: ["a/"] }), "prune");
});
