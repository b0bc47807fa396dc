import assert from "node:assert/strict";
import test from "node:test";
import {
  fatalCalls,
  givesArguments,
  lastDropIn,
  nextEnvironment,
  splitStartLine,
} from "./unit-text.ts";

const replaced = (text: string): string | undefined =>
  splitStartLine(text, (path) => ["/bin/etcd", "etcd"].includes(path))?.join("W");

test("only the path of etcd is replaced, in the last ExecStart", () => {
  assert.equal(replaced("ExecStart=/bin/etcd $ARGS\n#ExecStart=/bin/etcd --old\n"), "W $ARGS");
  assert.equal(
    replaced("ExecStart=/bin/etcd\nExecStart=\nExecStart=-/bin/etcd \\\n# why\n  --name %H\n"),
    "-W --name %H",
  );
  assert.equal(
    replaced('ExecStart=/bin/sh -c "A=1 /bin/etcd $ARGS"\n'),
    '/bin/sh -c "A=1 W $ARGS"',
  );
  assert.equal(replaced("ExecStart=-etcd --name etcd\n"), "-W --name etcd");
  assert.equal(replaced("ExecStart=/bin/start-etcd --data-dir /var/lib/etcd\n"), undefined);
});

test("a restart gets the variables that the files have now", () => {
  const current = { HOME: "/", ETCD_A: "old", ETCD_GONE: "1", ETCD_C: "one,two" };
  const next = nextEnvironment(
    current,
    'ETCD_A=unit "ETCD_B=x y"',
    '# ETCD_GONE=1\nETCD_A="new"\r\nETCD_C=one,\\\ntwo\n',
  );
  assert.deepEqual(next, { HOME: "/", ETCD_A: "new", ETCD_B: "x y", ETCD_C: "one,two" });
});

test("the flags of a unit are compared with those of its process", () => {
  const gives = (command: string): boolean =>
    givesArguments(command, { ARGS: "--a 'b'", N: "m1" }, ["--name=m1", "--a", "b"]);
  assert.ok(gives("/bin/etcd --name=${N} $ARGS $UNSET"));
  assert.ok(!gives("/bin/etcd --name=m1 $ARGS --force-new-cluster"));
  assert.deepEqual(nextEnvironment({ ARGS: "--a" }, "", "#ARGS=--a", "/bin/etcd $ARGS"), {});
});

test("Walnut's drop-in is read last, and replaces none", () => {
  assert.equal(lastDropIn(["/x/override.conf"]), "walnut.conf");
  assert.equal(lastDropIn(["/a/zz.conf", "/x/override.conf"]), "zz_walnut.conf");
  assert.equal(lastDropIn(["/x/walnut.conf"]), "walnut_walnut.conf");
});

test("a filter is fatal only for the calls of Node for which it kills the process", () => {
  const kills = "2147483646";
  assert.deepEqual(fatalCalls("~", kills), []);
  assert.deepEqual(fatalCalls("~io_setup io_uring_setup statx:EPERM", kills), ["io_uring_setup"]);
  assert.deepEqual(fatalCalls("~io_uring_setup statx:kill", "1"), ["statx"]);
  assert.ok(fatalCalls("read write statx", kills).includes("io_uring_setup"));
  assert.ok(!fatalCalls("read write statx", kills).includes("statx"));
  assert.deepEqual(fatalCalls("read write", "1"), []);
});
