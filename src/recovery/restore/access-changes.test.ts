/** `test/backup/restore-copy.long.test.ts` runs such commands against a cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Permission } from "../../base/proto/generated/authpb/auth.ts";
import { bytesFromLatin1 as bytes } from "../../base/binary/text.ts";
import { accessCommands, type Access } from "./access-changes.ts";

type Users = Record<string, [hash: string, ...roles: string[]]>;
type Roles = Record<string, [type: Permission["permType"], key: string, end: string][]>;

function access(users: Users, roles: Roles = {}, isEnabled = true): Access {
  return {
    isEnabled,
    users: new Map(
      Object.entries(users).map(([name, [hash, ...held]]) => [
        name,
        {
          name: bytes(name),
          password: bytes(hash),
          roles: held,
          options: { noPassword: hash === "" },
        },
      ]),
    ),
    roles: new Map(
      Object.entries(roles).map(([name, all]) => [
        name,
        {
          name: bytes(name),
          keyPermission: all.map(([permType, key, end]) => ({
            permType,
            key: bytes(key),
            rangeEnd: bytes(end),
          })),
        },
      ]),
    ),
  };
}

const commands = (from: Access, to: Access): string[] =>
  accessCommands(from, to, "").map((line) => line.replace("walnut ", ""));

test("equal states need no command", () => {
  const state = (): Access => access({ ann: ["hash", "r"] }, { r: [[0, "a", "b"]] });
  assert.deepEqual(commands(state(), state()), []);
});

test("users are deleted, added and changed, and no hash is shown", () => {
  const from = access(
    { gone: [""], ann: ["hash-1", "old", "r"], bob: ["hash-2", "r"] },
    { old: [], r: [] },
    false,
  );
  const to = access({ ann: ["hash-3", "root"], bob: ["", "r"], "a:b": ["hash-4"] }, { r: [] });
  assert.deepEqual(commands(from, to), [
    "user delete gone",
    "user delete bob",
    "role delete old",
    "user passwd ann",
    "user revoke-role ann r",
    "user grant-role ann root",
    "user add bob --no-password",
    "user grant-role bob r",
    'user add a:b --new-user-password "${NEW_PASSWORD:?}"',
    "auth enable",
  ]);
  assert.deepEqual(commands(access({ root: ["x"] }), access({}, {}, false)), [
    "auth disable",
    "user delete root",
  ]);
});

test("each form of a range gets its arguments", () => {
  const from = access(
    {},
    {
      r: [
        [2, "a/", "a0"],
        [2, "k", ""],
      ],
    },
  );
  const to = access(
    {},
    {
      r: [
        [0, "k", ""],
        [1, "\0", "\0"],
        [1, "b", "x"],
        [0, "\xff", ""],
        [0, "a\0b", ""],
      ],
    },
  );
  assert.deepEqual(commands(from, to), [
    "role revoke-permission r a/ --prefix",
    "role grant-permission r read k",
    "role grant-permission r write '' --from-key",
    "role grant-permission r write b x",
    `role grant-permission r read "$(printf '\\377')"`,
    "# role grant-permission r read ?: ? has a zero byte, so use a client library",
  ]);
});

test("names are quoted for the shell, and never taken for flags", () => {
  assert.deepEqual(
    accessCommands(
      access({ "a b; $(c)": [""], "-x": [""], "e\n": [""] }),
      access({}),
      "--cluster-dir d",
    ),
    [
      "walnut user delete 'a b; $(c)' --cluster-dir d",
      "walnut user delete --cluster-dir d -- -x",
      `walnut user delete "$(printf 'e')"$'\\n' --cluster-dir d`,
    ],
  );
});
