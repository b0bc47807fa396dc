/** Reading and writing the file of users, and the checks of a plan that need no server. */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import test from "node:test";
import * as fc from "fast-check";
import { escapeLines } from "../../../base/display/control-characters.ts";
import { prefixEnd } from "../../../base/key-ranges.ts";
import { readKeyStream } from "../../../readers/key-files/read-keys.ts";
import { type Access, ACCESS_TYPES, hasAnyKey, type Permissions, permissionsOf } from "./access.ts";
import { checkSteps } from "./check-steps.ts";
import { planSteps, type UnlistedPolicy } from "./plan-steps.ts";
import { readUsersFile, type UsersFile } from "./read-file.ts";
import { usersFileText } from "./write-file.ts";

const SHOP = `roles:
  shop:
    permissions:
      - { access: readwrite, prefix: /shop/ }
      - { access: read, key: "1.10" }
users:
  "007":
    roles: [shop]
`;

function read(content: string | Buffer, unlisted: UnlistedPolicy = "prune"): Promise<UsersFile> {
  return readUsersFile(
    readKeyStream(Readable.from([Buffer.from(content)]), "users", { content: "users" }),
    "users",
    unlisted,
  );
}

const withPermission = (text: string): string =>
  SHOP.replace("{ access: readwrite, prefix: /shop/ }", text);

test("other line ends, encodings and spellings give the same users", async () => {
  const permissions = [
    { access: "readwrite", prefix: "/shop/" },
    { access: "read", key: "1.10" },
  ];
  const forms = [
    SHOP.replaceAll("\n", "\r\n"),
    `\ufeff---\n# reviewed\n${SHOP}...\n`,
    Buffer.from(`\ufeff${SHOP.replaceAll("\n", "\r\n")}`, "utf16le"),
    SHOP.replaceAll('"', ""),
    SHOP.replace("[shop]", "\n    - shop\n    - shop"),
    withPermission("access: ReadWrite\n        prefix: '/shop/' # all of it"),
    withPermission("&p { access: read, prefix: /shop/ }\n      - { <<: *p, access: write }"),
    `${SHOP}  root: { roles: [root] }\n`,
    JSON.stringify(
      { users: { "007": { roles: ["shop"] } }, roles: { shop: { permissions } } },
      null,
      "\t",
    ),
    JSON.stringify({ users: { "007": { roles: ["shop"] } }, roles: { shop: { permissions } } }),
  ];
  for (const form of forms) assert.deepEqual((await read(form)).access, (await read(SHOP)).access);
});

test("what could be misread is an error that names its place", async () => {
  const cases: [string, RegExp][] = [
    ["", /it has no roles and no users/],
    [SHOP.slice(0, SHOP.indexOf("users:")), /it has no section users/],
    [SHOP.replace("users:", "user:"), /line 6: the field user is not known; did you mean users/],
    [SHOP.replace("roles: [", "role: ["), /in users, "007": the field role is not known/],
    [SHOP.replace("[shop]", "[shpo]"), /the file has no role shpo/],
    [SHOP.replace("[shop]", "shop"), /expected a list/],
    [`${SHOP}    password: hunter2\n`, /^(?!.*hunter2).*holds no passwords/],
    [`${SHOP}  "007": {}\n`, /line 9.*also in an earlier line/],
    [`${SHOP}users: {}\n`, /line 9.*also in an earlier line/],
    [`${SHOP}  root: { roles: [shop] }\n`, /root always has the role root/],
    [SHOP.replace("  shop:", "  root:"), /the role root always allows everything/],
    [
      withPermission("{ access: read, prefix: /shop }"),
      /shop, permissions, item 1: the prefix \/shop also covers/,
    ],
    [withPermission('{ access: read, prefix: "" }'), /the value is empty/],
    [withPermission("{ access: read, from: a, to: }"), /the value is empty/],
    [withPermission("{ access: read, key: True }"), /expected a text/],
    [withPermission("{ access: all, key: a }"), /it needs `access: read`/],
    [withPermission("{ access: read }"), /exactly one of/],
    [withPermission("{ access: read, key: a, prefix: a/ }"), /exactly one of/],
    [withPermission("{ access: read, key: a, to: b }"), /`to` needs `from`/],
    [withPermission("{ access: read, from: b, to: a }"), /the range has no key/],
    [withPermission("{ access: read, key: a!, encoding: base64 }"), /base64 is invalid/],
  ];
  for (const [text, message] of cases) {
    await assert.rejects(read(text), { code: "KEY_FILE_INVALID", message }, text);
  }
  assert.equal((await read("roles: { a: }", "keep")).access.roles.size, 1);
});

test("the file of any users and roles is read as the same again", async () => {
  const anyText = fc.oneof(
    fc.string({ minLength: 1, unit: "binary" }),
    fc.constantFrom("null", "No", "1e3", "<<", "__proto__", "a b", "/a", "/a/", "-", "\ufeff"),
  );
  const anyKey = fc.oneof(
    anyText.map((text) => Buffer.from(text)),
    fc.uint8Array({ minLength: 1, maxLength: 3 }),
  );
  const anyPermission = fc
    .tuple(fc.constantFrom(...ACCESS_TYPES), anyKey, anyKey, fc.nat(3))
    .map(([type, key, end, form]) => ({
      type,
      key,
      rangeEnd: [Buffer.of(), Buffer.of(0), prefixEnd(key), end][form]!,
    }))
    .filter(hasAnyKey);
  const property = fc.property(
    anyText,
    anyText,
    fc.array(anyPermission),
    async (user, role, permissions) => {
      const access: Access = {
        users: new Map([[user, new Set([role])]]),
        roles: new Map([[role, permissionsOf(permissions)]]),
      };
      const file = await read(escapeLines(usersFileText(access)));
      assert.deepEqual(planSteps(access, file.access, "prune"), []);
    },
  );
  await fc.assert(property);
});

test("an exported file is read back even if it has many roles, a large role and long names", async () => {
  const permissionsFor = (role: string, length: number): Permissions =>
    permissionsOf(
      Array.from({ length }, (_, index) => {
        const key = Buffer.from(`/${role}/app${index}/`);
        return { type: "readwrite", key, rangeEnd: prefixEnd(key) };
      }),
    );
  const names = [...Array.from({ length: 500 }, (_, index) => `team${index}`), "n".repeat(2_000)];
  const roles = new Map(names.map((name) => [name, permissionsFor(name, 2)]));
  roles.set("large", permissionsFor("large", 20_000));
  const access = { roles, users: new Map(names.map((name) => [name, new Set([name])])) };
  const file = await read(usersFileText(access));
  assert.deepEqual(planSteps(access, file.access, "prune"), []);
});

test("a long section, which is parsed in parts, has the same aliases and errors", async () => {
  const users = Array.from({ length: 1_000 }, (_, index) => `  u${index}: *member # note\n`);
  const text = `${SHOP.replace('"007":', '"007": &member')}${users.join("")}`;
  const { access } = await read(text);
  assert.deepEqual([access.users.size, access.users.get("u999")], [1_001, new Set(["shop"])]);
  await assert.rejects(read(`${text}  u0: {}\n`), /in users, u0: the name is also in an earlier/);
  await assert.rejects(read(`${text}users:\n  last: {}\n`), /line 1009.*also in an earlier line/);
  await assert.rejects(read(text.replace("u700: *member", "u700: a: b")), /line 709: invalid YAML/);
});

test("root is not created, because it could never get a password", async () => {
  const file = await read("users: { root: { roles: [root] } }", "keep");
  const cluster = {
    access: file.access,
    clusterId: 1n,
    authRevision: 1,
    isAuthEnabled: false,
    hasRootUser: false,
  };
  assert.throws(() => checkSteps([], cluster, file, undefined), /walnut user add root/);
  checkSteps([], { ...cluster, hasRootUser: true }, file, undefined);
});
