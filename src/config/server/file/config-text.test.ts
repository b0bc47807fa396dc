import assert from "node:assert/strict";
import { test } from "node:test";
import { ArgumentError } from "../../environment/argument-error.ts";
import { decodeConfigText } from "./config-text.ts";

const TEXT = "name: café\ndata-dir: /d\n";

const utf16 = (text: string, order: "le" | "be"): Buffer => {
  const bytes = Buffer.from(`\ufeff${text}`, "utf16le");
  return order === "le" ? bytes : bytes.swap16();
};

test("a configuration file may have any encoding and line end that YAML allows", () => {
  const files: Record<string, Buffer> = {
    "UTF-8": Buffer.from(TEXT),
    "UTF-8 with a byte-order mark": Buffer.from(`\ufeff${TEXT}`),
    "UTF-16LE": utf16(TEXT, "le"),
    "UTF-16BE": utf16(TEXT, "be"),
    "CR LF": Buffer.from(TEXT.replaceAll("\n", "\r\n")),
    CR: Buffer.from(TEXT.replaceAll("\n", "\r")),
  };
  for (const [form, bytes] of Object.entries(files)) {
    assert.equal(decodeConfigText(bytes, "etcd.yml"), TEXT, form);
  }
});

test("other bytes are rejected with their line", () => {
  const cases: [bytes: Buffer, sentence: RegExp][] = [
    [
      Buffer.from("a: 1\r\nname: caf\xe9\n", "latin1"),
      /^etcd.yml is not UTF-8 in line 2; save the file as/,
    ],
    [
      Buffer.from(TEXT, "utf16le"),
      /zero byte in line 1 \(is it UTF-16 without a byte-order mark\?/,
    ],
    [Buffer.from("a: 1\nb: \x1b[0m\n"), /contains the control character U\+001B in line 2; save/],
    [Buffer.concat([utf16("name: a", "le"), Buffer.of(0)]), /is not UTF-16LE in line 1/],
  ];
  for (const [bytes, sentence] of cases) {
    assert.throws(
      () => decodeConfigText(bytes, "etcd.yml"),
      (error) => {
        assert.ok(error instanceof ArgumentError);
        assert.equal(error.code, "CONFIG_FILE_INVALID");
        assert.match(error.detail, sentence);
        return true;
      },
    );
  }
});
