import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { parseArguments } from "../arguments.ts";
import { parseConfigFile } from "../file/config-file.ts";
import { gatherFlags } from "../../gather-flags.ts";
import { readInitialRootPassword } from "./initial-root-password.ts";

function fileWith(t: TestContext, content: string | Uint8Array): string {
  const directory = mkdtempSync(join(tmpdir(), "walnut-password-"));
  t.after(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "password"), content);
  return join(directory, "password");
}

const NONE = parseArguments(["--initial-root-password-file=none"]).given;

const read = (path: string): Promise<string | undefined> =>
  readInitialRootPassword(parseArguments([`--initial-root-password-file=${path}`]).given);

test("the flag, its variables and its key in a configuration file name the same file", async (t) => {
  const path = fileWith(t, "secret");
  assert.equal(await read(path), "secret");
  for (const prefix of ["WALNUT", "ETCD"]) {
    const { given } = await gatherFlags(new Map(), {
      [`${prefix}_INITIAL_ROOT_PASSWORD_FILE`]: path,
    });
    assert.equal(await readInitialRootPassword(given), "secret");
  }
  const { given } = parseConfigFile(`initial-root-password-file: ${path}\n`, "f");
  assert.equal(await readInitialRootPassword(given), "secret");
  assert.equal(await readInitialRootPassword(new Map()), undefined);
});

test("only a byte order mark and one final line end are dropped", async (t) => {
  for (const [content, password] of [
    ["a\n", "a"],
    ["a\r\n", "a"],
    ["a\n\n", "a\n"],
    [" a \n", " a "],
    [`\ufeff${"é".repeat(36)}\r\n`, "é".repeat(36)],
  ] as const) {
    assert.equal(await read(fileWith(t, content)), password);
  }
});

test("a file without a usable password is rejected, and its content is not shown", async (t) => {
  for (const [path, message] of [
    ["", /--initial-root-password-file is empty: give the path/],
    [`${fileWith(t, "")}-missing`, /password-missing cannot be read: .*ENOENT/],
    [dirname(fileWith(t, "")), /cannot be read: .*EISDIR/],
    [fileWith(t, ""), /password is empty/],
    [fileWith(t, "\r\n"), /password is empty/],
    [fileWith(t, "x".repeat(73)), /^(?!.*x{10}).*more than 72 bytes/],
    [fileWith(t, `x${"é".repeat(1_000)}`), /more than 72 bytes/],
    [fileWith(t, Uint8Array.of(0x61, 0xc3)), /is not UTF-8/],
  ] as const) {
    await assert.rejects(read(path), { code: "FLAG_INVALID", message });
  }
});

test("a variable that asks for authentication in vain fails the start, unless the flag decides", async () => {
  for (const [variable, value] of [
    ["WALNUT_INITIAL_ROOT_PASSWORD_FILE", ""],
    ["WALNUT_INITIAL_ROOT_PASWORD_FILE", "hunter2"],
    ["WALNUT_INITIAL_ROOT_PASSWORD", "hunter2"],
    ["ETCD_ROOT_PASSWORD", "hunter2"],
    ["ETCD_ROOT_PASSWORD_FILE", "hunter2"],
    ["ALLOW_NONE_AUTHENTICATION", "no"],
    ["ETCD_ENABLE_AUTH", "true"],
  ] as const) {
    const message = new RegExp(
      `^(?!.*hunter2).*${variable} does not enable.*--initial-root-password-file`,
    );
    for (const others of [{}, { ETCD_CONFIG_FILE: devNull }]) {
      await assert.rejects(gatherFlags(new Map(), { ...others, [variable]: value }), {
        code: "FLAG_INVALID",
        message,
      });
    }
    assert.equal(
      await readInitialRootPassword((await gatherFlags(NONE, { [variable]: value })).given),
      undefined,
    );
  }
  const { warnings } = await gatherFlags(new Map(), {
    ETCD_PASSWORD: "a",
    ETCD_AUTH: "a:b",
    ETCD_ENABLE_AUTH: "no",
  });
  assert.equal(warnings.length, 3);
});

test("so does such a key of the configuration file", async (t) => {
  for (const yaml of ["initial-root-password-file:", "root-password: hunter2", "auth: true"]) {
    const message = /^(?!.*hunter2).* does not enable authentication/;
    await assert.rejects(gatherFlags(new Map(), { ETCD_CONFIG_FILE: fileWith(t, yaml) }), {
      message,
    });
  }
});

test("the warning of a variable that has the password itself does not show it", async () => {
  for (const variable of [
    "WALNUT_INITIAL_ROOT_PASSWORD",
    "ETCD_INITIAL_ROOT_PASSWORD",
    "ETCD_ROOT_PASSWORD",
  ]) {
    const { warnings } = await gatherFlags(NONE, { [variable]: "secret" });
    assert.equal(warnings[0]?.fields["environment-variable"], variable);
    assert.doesNotMatch(JSON.stringify(warnings), /secret/);
  }
});

test("UTF-16 is understood, and a file that a release accepted has the same password as then", async (t) => {
  const marked = Buffer.from(`\ufeff${"x".repeat(72)}\r\n`, "utf16le");
  for (const bytes of [marked, Buffer.from(marked).swap16()]) {
    assert.equal(await read(fileWith(t, bytes)), "x".repeat(72));
  }
  for (const password of ["# root\r\na", "\na", "#a", "a\r", "a\0b\0"]) {
    assert.equal(await read(fileWith(t, password)), password);
  }
  await assert.rejects(
    read(fileWith(t, `# ${"x".repeat(80)}\na\n`)),
    /has a comment or a second line/,
  );
});
