import assert from "node:assert/strict";
import { test } from "node:test";
import { type LogFields, silentLog } from "../../base/platform/log.ts";
import { Permission_Type as PermissionType } from "../../base/proto/generated/authpb/auth.ts";
import { bytesFromLatin1 as bytes } from "../../base/binary/text.ts";
import { AuthTables } from "./auth-tables.ts";
import { DeniedCalls } from "./denied-calls.ts";
import { DeniedError, type Access } from "./errors.ts";
import { MemoryTable } from "../../base/collections/memory-table.ts";

/** `app` has a role of its own, which may read `a`. `one` and `two` share the role `one`. */
function setUp() {
  const ignore = (): void => undefined;
  const auth = new AuthTables(
    new MemoryTable(),
    { enable: ignore, disable: ignore, invalidate: ignore },
    silentLog,
  );
  for (const name of ["app", "one"]) auth.addRole(name);
  for (const [name, role] of Object.entries({ root: "root", app: "app", one: "one", two: "one" })) {
    auth.addUser({ name, password: "", hashedPassword: "", options: undefined });
    auth.grantRole({ user: name, role });
  }
  auth.grantPermission({
    name: "app",
    perm: { permType: PermissionType.READ, key: bytes("a"), rangeEnd: bytes("") },
  });
  auth.enable();
  const time = { ms: 0 };
  const lines: LogFields[] = [];
  const calls = new DeniedCalls({
    currentTables: { tables: { auth } },
    clock: { now: () => time.ms, wallNow: () => time.ms },
    log: { warn: (_, fields) => void lines.push(fields!) },
  });
  /** @returns the commands of the last line */
  const deny = (user: string, access: Access, key: string, rangeEnd = ""): unknown => {
    calls.onError(new DeniedError(user, [{ access, key, rangeEnd }]));
    return lines.at(-1)!["allow-with"];
  };
  return { auth, calls, lines, time, deny };
}

const GRANT = "walnut role grant-permission";

test("the grant covers only the denied range, and takes no permission away", () => {
  const { deny } = setUp();
  assert.equal(deny("app", "write", "a", "a\0"), `${GRANT} app readwrite a`);
  assert.equal(deny("app", "write", "b"), `${GRANT} app write b`);
  assert.equal(deny("app", "read", "b"), `${GRANT} app readwrite b`);
  assert.equal(deny("app", "read", "b", "x y"), `${GRANT} app read b 'x y'`);
  assert.equal(deny("app", "read", "-b", "\0"), `${GRANT} --from-key -- app read -b`);
  assert.equal(deny("app", "read", "\0", "\0"), `${GRANT} --prefix app read ''`);
});

test("the read of a health check is no denial to report", () => {
  const { calls, lines } = setUp();
  calls.onError(new DeniedError("app", [{ access: "read", key: "health", rangeEnd: "" }]));
  assert.deepEqual([lines, calls.recent()], [[], []]);
});

test("a role that other users have is not changed", () => {
  const added = "walnut role add one-2; walnut user grant-role one one-2";
  assert.equal(setUp().deny("one", "read", "b"), `${added}; ${GRANT} one-2 read b`);
});

test("the user who may write the denied keys is named", () => {
  const { auth, calls, deny } = setUp();
  auth.grantPermission({
    name: "app",
    perm: { permType: PermissionType.WRITE, key: bytes("p"), rangeEnd: bytes("q") },
  });
  for (const key of ["a", "p1"]) deny("one", "read", key);
  deny("app", "read", "p1");
  assert.deepEqual(
    calls.recent().map(({ holder }) => holder),
    [undefined, "app", undefined],
  );
});

test("there is no command for an unknown user, an empty range, or a key that no argument can hold", () => {
  const { deny, lines } = setUp();
  deny("gone", "read", "b");
  deny("app", "read", "c", "b");
  deny("app", "read", "b\0c");
  deny("app", "read", "k".repeat(1_000_000));
  assert.deepEqual(
    lines.map((line) => [line["action"], line["allow-with"]]),
    [
      ['read the key "b", because there is no such user', undefined],
      ['read the range ["c", "b")', undefined],
      [String.raw`read the key "b\x00c"`, undefined],
      [`read the key "${"k".repeat(512)}"…`, undefined],
    ],
  );
});

test("a flood is bounded in the log and in memory, hides no other user, and is forgotten after an hour", () => {
  const { calls, deny, lines, time } = setUp();
  deny("one", "read", "b");
  for (let i = 0; i < 1_000; i++) deny("app", "read", `key${i}`);
  deny("one", "read", "b");
  deny("two", "read", "b");
  assert.deepEqual(
    [lines.length, lines.at(-1)!["omitted-denials"], calls.recent().length],
    [12, 991, 12],
  );
  time.ms += 60_000;
  for (let i = 0; i < 1_000; i++) deny(`user${i}`, "read", "b");
  assert.deepEqual([lines.length, calls.recent().length], [212, 20]);
  time.ms += 3_600_000;
  assert.deepEqual(calls.recent(), []);
});

test("a denial that is reported twice is not counted as omitted", () => {
  const { calls, deny, lines } = setUp();
  const error = new DeniedError("app", [{ access: "read", key: "b", rangeEnd: "" }]);
  calls.onError(error);
  calls.onError(new Error("mapped", { cause: error }));
  deny("app", "read", "c");
  assert.deepEqual(
    lines.map((line) => line["omitted-denials"]),
    [undefined, undefined],
  );
});

test("no command allows a write to a range that overlaps the keys of another user", () => {
  const { auth, calls, deny } = setUp();
  const perm = { permType: PermissionType.WRITE, key: bytes("p"), rangeEnd: bytes("q") };
  auth.grantPermission({ name: "app", perm });
  for (const range of ["\0-\0", "a-\0", "a-z", "a-p1", "p1-z", "p-"]) {
    assert.equal(deny("one", "write", ...(range.split("-") as [string, string])), undefined, range);
    assert.deepEqual(
      [calls.recent().at(-1)!.holder, calls.recent().at(-1)!.grant],
      ["app", undefined],
      range,
    );
  }
  for (const range of ["a-p", "q-\0", "o-"]) {
    assert.ok(deny("one", "write", ...(range.split("-") as [string, string])), range);
  }
});
