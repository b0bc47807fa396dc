import assert from "node:assert/strict";
import { test } from "node:test";
import { warningsOfVariables } from "./mistakes/unknown-variables.ts";
import { ArgumentError } from "../environment/argument-error.ts";
import { parseArguments, parseEnvironment } from "./arguments.ts";
import { parseConfigFile } from "./file/config-file.ts";
import { parseDuration, parseGoBoolean, parseGoInteger } from "../../base/go/go-values.ts";

const given = (...args: string[]): Record<string, string> =>
  Object.fromEntries(parseArguments(args).given);
const file = (text: string): Record<string, string> =>
  Object.fromEntries(parseConfigFile(text, "etcd.yml").given);

function rejects(
  run: () => unknown,
  code: ArgumentError["code"],
  exitCode: 1 | 2,
  sentence: RegExp,
): void {
  assert.throws(run, (error: unknown) => {
    assert.ok(error instanceof ArgumentError, String(error));
    assert.equal(error.code, code, error.message);
    assert.equal(error.exitCode, exitCode, error.message);
    assert.match(error.detail, sentence);
    return true;
  });
}

test("a flag may have one dash or two, and = or a space before its value; the last one counts", () => {
  for (const args of [
    ["--name=m1"],
    ["-name=m1"],
    ["--name", "m1"],
    ["-name", "m1"],
    ["--name=x", "-name", "m1"],
  ]) {
    assert.deepEqual(given(...args), { name: "m1" }, args.join(" "));
  }
  assert.deepEqual(given("--initial-cluster=a=http://b:1,c=http://d:2"), {
    "initial-cluster": "a=http://b:1,c=http://d:2",
  });
  assert.deepEqual(given("--name="), { name: "" }, "an empty value is a value");
  assert.deepEqual(
    given("--name", "--data-dir"),
    { name: "--data-dir" },
    "as in Go, the next argument is the value",
  );
  assert.deepEqual(given("--name=m1", "--"), { name: "m1" }, "-- ends the flags");
});

test("a boolean has no value or one after =, in Go's spellings only", () => {
  assert.deepEqual(given("--pre-vote"), { "pre-vote": "true" });
  for (const yes of ["1", "t", "T", "TRUE", "true", "True"]) {
    assert.equal(given(`-pre-vote=${yes}`)["pre-vote"], "true");
  }
  for (const no of ["0", "f", "F", "FALSE", "false", "False"]) {
    assert.equal(given(`-pre-vote=${no}`)["pre-vote"], "false");
  }
  rejects(
    () => given("--pre-vote=tRuE"),
    "FLAG_INVALID",
    2,
    /--pre-vote: "tRuE" is not true or false/,
  );
  rejects(() => given("--pre-vote", "false"), "ARGUMENT_UNEXPECTED", 1, /"false" is not a flag/);
});

test("numbers have Go's syntax: grouped digits, any base, no sign where etcd accepts none", () => {
  assert.deepEqual(given("--snapshot-count=0x10", "--max-wals=1_000", "--quota-backend-bytes=-1"), {
    "snapshot-count": "16",
    "max-wals": "1000",
    "quota-backend-bytes": "-1",
  });
  for (const bad of ["abc", "-1", "+1", "1e9", "1.5", "", "09", "0x", "1__0"]) {
    rejects(
      () => given(`--snapshot-count=${bad}`),
      "FLAG_INVALID",
      2,
      /is not a whole number, 0 or more/,
    );
  }
  assert.equal(parseGoInteger("0b101"), 5n);
  assert.equal(parseGoInteger("0o17"), 15n);
  assert.equal(parseGoInteger("017"), 15n);
  assert.equal(parseGoInteger("-0"), 0n);
});

test("numbers have the same range as in etcd", () => {
  const largest = {
    "snapshot-count": "18446744073709551615",
    "quota-backend-bytes": "9223372036854775807",
  };
  assert.deepEqual(
    given(...Object.entries(largest).map(([name, value]) => `--${name}=${value}`)),
    largest,
  );
  rejects(
    () => given("--snapshot-count=18446744073709551616"),
    "FLAG_INVALID",
    2,
    /not a number of 64 bits/,
  );
  rejects(
    () => given("--quota-backend-bytes=9223372036854775808"),
    "FLAG_INVALID",
    2,
    /signed number of 64 bits/,
  );
  rejects(() => given("--max-concurrent-streams=4294967296"), "FLAG_INVALID", 2, /over 4294967295/);
  assert.equal(parseGoBoolean("yes"), undefined);
});

test("durations have Go's syntax", () => {
  const cases: [string, number | undefined][] = [
    ["100ms", 100],
    ["1h2m3s", 3_723_000],
    [".5s", 500],
    ["1.s", 1000],
    ["-1s", -1000],
    ["0", 0],
    ["2µs", 0.002],
    ["7ns", 0.000_007],
    ["5", undefined],
    ["s", undefined],
    ["1s 2s", undefined],
    ["", undefined],
  ];
  for (const [text, milliseconds] of cases) assert.equal(parseDuration(text), milliseconds, text);
  rejects(() => given("--backend-batch-interval=5"), "FLAG_INVALID", 2, /"5" is not a duration/);
});

test("an unknown flag is rejected with etcd's exit code and a suggestion", () => {
  rejects(
    () => given("--nosuch"),
    "FLAG_UNKNOWN",
    2,
    /--nosuch is not a flag of etcd: `walnut help server`/,
  );
  rejects(
    () => given("--data-dri=x"),
    "FLAG_UNKNOWN",
    2,
    /not a flag of etcd; did you mean --data-dir\? `walnut help server`/,
  );
  rejects(() => given("--endpoint=x"), "FLAG_UNKNOWN", 2, /did you mean --endpoints\?/);
  rejects(
    () => given("--endpoints=x"),
    "FLAG_UNKNOWN",
    2,
    /but of client commands: .*`walnut --endpoints=… get KEY`/,
  );
  rejects(() => given("--nosuch=3"), "FLAG_UNKNOWN", 2, /--nosuch/);
  rejects(() => given("--constructor"), "FLAG_UNKNOWN", 2, /--constructor/);
  rejects(() => given("extra"), "ARGUMENT_UNEXPECTED", 1, /"extra"/);
  rejects(() => given("-"), "ARGUMENT_UNEXPECTED", 1, /"-"/);
  rejects(() => given("--", "x"), "ARGUMENT_UNEXPECTED", 1, /"x"/);
  rejects(() => given("---name=x"), "ARGUMENT_UNEXPECTED", 2, /"---name=x"/);
  rejects(() => given("--=x"), "ARGUMENT_UNEXPECTED", 2, /"--=x"/);
  rejects(() => given("--name"), "FLAG_INVALID", 2, /--name needs a value/);
});

test("--help ends the parsing; --version needs a valid command line", () => {
  assert.equal(parseArguments(["--help"]).asked, "help");
  assert.equal(parseArguments(["--name=x", "-h", "--nosuch"]).asked, "help");
  assert.equal(parseArguments(["--name=x", "-version"]).asked, "version");
  assert.equal(parseArguments(["--version=false"]).asked, undefined);
  rejects(() => parseArguments(["--version", "--nosuch"]), "FLAG_UNKNOWN", 2, /--nosuch/);
});

test("a variable has its flag's name in capitals; unknown and empty variables cause a warning", () => {
  const environment = {
    ETCD_NAME: "m1",
    ETCD_SNAPSHOT_COUNT: "0x10",
    ETCD_PRE_VOTE: "f",
    ETCD_NOSUCH: "1",
    ETCD_DATA_DIR: "",
    ETCD_UNSUPPORTED_ARCH: "arm64",
    ETCD_VERIFY: "all",
    ETCDCTL_API: "3",
    HOME: "/root",
  };
  const flags = parseEnvironment(environment);
  const warnings = warningsOfVariables(environment, flags, "flags");
  assert.deepEqual(Object.fromEntries(flags), {
    name: "m1",
    "snapshot-count": "16",
    "pre-vote": "false",
  });
  assert.deepEqual(
    warnings.map(({ message, fields }) => `${message} ${fields["environment-variable"]}`),
    ["ETCD_NOSUCH=1", "ETCD_DATA_DIR="].map((text) => `unrecognized environment variable ${text}`),
  );
});

test("an error names the variable that is invalid, or set together with its flag", () => {
  const snapshots = { ETCD_SNAPSHOT_COUNT: "abc" };
  rejects(
    () => parseEnvironment(snapshots),
    "FLAG_INVALID",
    1,
    /ETCD_SNAPSHOT_COUNT: "abc" is not a whole number/,
  );
  rejects(
    () => parseEnvironment({ ETCD_DATA_DIR: "caf\udce9" }),
    "FLAG_INVALID",
    1,
    /ETCD_DATA_DIR contains bytes that/,
  );
  const { given: flags } = parseArguments(["--name=m1"]);
  const both = /ETCD_NAME is set and --name is given: unset the variable/;
  rejects(() => parseEnvironment({ ETCD_NAME: "m1" }, flags), "FLAG_INVALID", 1, both);
});

test("a configuration file sets the same flags", () => {
  const text = [
    "# a comment",
    "name: 'm1'",
    "data-dir:",
    "snapshot-count: 10000",
    "backend-batch-interval: 5000000",
    "listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2",
    "initial-cluster:",
    "strict-reconfig-check: no",
    "log-outputs: [stderr, out.log]",
    "experimental-snapshot-catch-up-entries: 7",
    "proxy: 'off'",
    "cors: ''",
    "client-transport-security:",
    "  cert-file:",
    "  key-file: k.pem",
    "  client-cert-auth: false",
    "  allowed-hostname: [c, d]",
    "  auto-tls: true",
    "peer-transport-security:",
    "  cert-file: a.pem",
    "  client-cert-auth: true",
    "  allowed-hostname: [a, b]",
    "  auto-tls: false",
  ].join("\n");
  assert.deepEqual(file(text), {
    name: "m1",
    "snapshot-count": "10000",
    "backend-batch-interval": "5000000ns",
    "listen-client-urls": "http://127.0.0.1:1,http://127.0.0.1:2",
    "strict-reconfig-check": "false",
    "log-outputs": "stderr,out.log",
    "experimental-snapshot-catchup-entries": "7",
    proxy: "off",
    "key-file": "k.pem",
    "client-cert-auth": "false",
    "client-cert-allowed-hostname": "c,d",
    "auto-tls": "true",
    "peer-cert-file": "a.pem",
    "peer-client-cert-auth": "true",
    "peer-cert-allowed-hostname": "a,b",
    "peer-auto-tls": "false",
  });
  assert.deepEqual(file(""), {});
  assert.deepEqual(file("# nothing\n"), {});
});

test("a value in a configuration file must have the type that etcd expects", () => {
  rejects(
    () => file("snapshot-count: '5'"),
    "FLAG_INVALID",
    1,
    /snapshot-count in etcd.yml is "5": .*without quotes/,
  );
  rejects(() => file("snapshot-count: abc"), "FLAG_INVALID", 1, /must be a whole number/);
  rejects(() => file("snapshot-count: -5"), "FLAG_INVALID", 1, /whole number, 0 or more/);
  rejects(() => file("snapshot-count: 1.5"), "FLAG_INVALID", 1, /must be a whole number/);
  rejects(
    () => file("grpc-keepalive-min-time: 5.5"),
    "FLAG_INVALID",
    1,
    /whole number of nanoseconds/,
  );
  rejects(() => file("log-outputs: [5]"), "FLAG_INVALID", 1, /must be a list of strings/);
  rejects(
    () => file("peer-transport-security: a.pem"),
    "FLAG_INVALID",
    1,
    /must be a mapping with cert-file, /,
  );
  rejects(() => file("backend-batch-interval: 1 s"), "FLAG_INVALID", 1, /a duration such as 5s/);
  rejects(() => file("pre-vote: 'yes'"), "FLAG_INVALID", 1, /must be true or false/);
  rejects(
    () => file("listen-client-urls: [http://127.0.0.1:1]"),
    "FLAG_INVALID",
    1,
    /must be a string/,
  );
  rejects(() => file("log-outputs: stderr"), "FLAG_INVALID", 1, /must be a list/);
  rejects(() => file("name: y"), "FLAG_INVALID", 1, /must be a string/);
  rejects(
    () => file("client-transport-security:\n  cert-file: 1"),
    "FLAG_INVALID",
    1,
    /security.cert-file in .* a string/,
  );
  rejects(
    () => file("client-transport-security:\n  allowed-hostname: a"),
    "FLAG_INVALID",
    1,
    /must be a list/,
  );
  rejects(
    () => file("peer-transport-security:\n  cert-file: 1"),
    "FLAG_INVALID",
    1,
    /security.cert-file in .* a string/,
  );
});

test("an invalid configuration file is rejected; unknown keys cause a warning", () => {
  rejects(() => file("- 1"), "CONFIG_FILE_INVALID", 1, /etcd.yml contains no mapping/);
  rejects(() => file("just text"), "CONFIG_FILE_INVALID", 1, /no mapping/);
  rejects(() => file(": : :"), "CONFIG_FILE_INVALID", 1, /is not YAML/);
  rejects(() => file("name: 'a"), "CONFIG_FILE_INVALID", 1, /is not YAML/);
  const text = "nosuch: 1\nname: m1\ncert-file: a\nclient-transport-security: { nosuch: 1 }";
  const { given: flags, warnings } = parseConfigFile(text, "etcd.yml");
  assert.deepEqual([...flags], [["name", "m1"]]);
  assert.deepEqual(
    warnings,
    ["cert-file", "client-transport-security.nosuch", "nosuch"].map((key) => ({
      message: "unrecognized key in the configuration file",
      fields: {
        key,
        path: "etcd.yml",
        ...(key === "cert-file" && {
          advice: "it has no effect; did you mean client-transport-security.cert-file?",
        }),
      },
    })),
  );
});

test("keys are case-insensitive; of several spellings the last one in byte order counts", () => {
  const text = [
    "Data-Dir: a",
    "DATA-DIR: b",
    "name: m1",
    "Name: m2",
    "Client-Transport-Security: { CERT-FILE: a.pem, Key-File: a.key }",
    "client-transport-security: { cert-file: b.pem, allowed-cn: [c] }",
    "EXPERIMENTAL-SNAPSHOT-CATCH-UP-ENTRIES: 7",
  ];
  assert.deepEqual(file(text.join("\n")), {
    "data-dir": "a",
    name: "m1",
    "cert-file": "b.pem",
    "key-file": "a.key",
    "client-cert-allowed-cn": "c",
    "experimental-snapshot-catchup-entries": "7",
  });
});

test("the last value of a repeated key counts, and the first of several documents", () => {
  assert.deepEqual(file("name: a\nname: b"), { name: "b" });
  assert.deepEqual(file("name: a\nname:"), {});
  const { given: flags, warnings } = parseConfigFile("name: a\n---\nname: [\n", "etcd.yml");
  assert.deepEqual([...flags], [["name", "a"]]);
  assert.deepEqual(
    warnings.map(({ message }) => message),
    ["only the first document of the configuration file is read"],
  );
});

test("dates and times are text; whole numbers may have an exponent or a fraction of zero, and keep all digits", () => {
  assert.deepEqual(file("name: 2024-01-01\ndata-dir: 12:30:45"), {
    name: "2024-01-01",
    "data-dir": "12:30:45",
  });
  assert.deepEqual(
    file("snapshot-count: 1e4\nmax-wals: 5.0\nquota-backend-bytes: 9223372036854775807"),
    {
      "snapshot-count": "10000",
      "max-wals": "5",
      "quota-backend-bytes": "9223372036854775807",
    },
  );
  assert.deepEqual(file("raft-read-timeout: 7s\nraft-write-timeout: 8000000000"), {
    "raft-read-timeout": "7s",
    "raft-write-timeout": "8000000000ns",
  });
});
