import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutPasswords } from "./given-passwords.ts";
import { parseConfigFile } from "../server/file/config-file.ts";

test("a message that quotes an argument does not repeat its password", () => {
  for (const line of [
    "--pasword=%",
    "--password %",
    "-p%",
    "-uroot:%",
    "--user root:%",
    "--dest-user=root:%",
    "--auth-jwt-token=%",
    "ETCD_ROOT_PASSWORD=%",
    "user --hex=true bob:%",
    "--endpoints=a:1,root:%@b:1",
    "https://root:%@b:1",
  ]) {
    for (const password of ["hunter2", 'hunter "$&/@=2']) {
      const args = line.split(" ").map((word) => word.replace("%", () => password));
      const message = withoutPasswords(`'${args.at(-1)}' ${JSON.stringify(args.at(-1))}`, args);
      assert.match(message, /^(?!.*(hunter|2)).*\*\*\*/, line);
    }
  }
});

test("other text is unchanged, even if it equals the password", () => {
  const args = [
    "get",
    "a:b",
    "-prefix",
    "--endpoints=http://a:1,unix://b:1@c",
    "--root-password-file=/p",
    "user:a@example.com",
  ];
  const message = `root user does not exist: ${args.join(" ")}`;
  assert.equal(
    withoutPasswords(message, [...args, "--password", "root", "--user=root:root"]),
    message,
  );
});

test("an error in a configuration file does not quote a password", () => {
  for (const auth of [
    'password: "hunter2',
    "password: *hunter2",
    "password: |hunter2",
    "password: @hunter2",
    "password: [hunter2]",
    "password: !a!hunter2",
    "root:hunter2",
  ]) {
    assert.throws(
      () => parseConfigFile(`discovery-config:\n client:\n  auth:\n   ${auth}\n`, "f"),
      /^(?!.*hunter2)/s,
    );
  }
  assert.throws(() => parseConfigFile("a: 1\nb: @c", "f"), /at line 2, column 4/);
});
