import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { CommandFailure } from "../../io/failure.ts";
import { prefixEnd } from "../../../base/key-ranges.ts";
import { rawLines } from "../../io/command-io.ts";
import { splitWords } from "./input-line.ts";
import { parseCompare } from "./txn-compare.ts";
import { parseOperation, readTxn } from "./txn.ts";
import { parseLine } from "../../../main/dispatch/run-client.ts";

const silent = (): void => undefined;

async function* chunks(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) {
    await Promise.resolve();
    yield Buffer.from(text, "latin1");
  }
}

test("a comparison has a target, a key, an operator and a value", () => {
  const compare = parseCompare('val("k\\xff") != "v"');
  assert.equal(compare.result, Compare_CompareResult.NOT_EQUAL);
  assert.equal(compare.target, Compare_CompareTarget.VALUE);
  assert.deepEqual([...compare.key], [0x6b, 0xff]);
  assert.deepEqual(parseCompare('create("a") > "7"').targetUnion, {
    $case: "createRevision",
    value: 7,
  });
  assert.deepEqual(parseCompare('mod("a") < "0x10"').targetUnion, {
    $case: "modRevision",
    value: 16,
  });
  assert.deepEqual(parseCompare('ver("a")="1"'.replace("=", " = ")).targetUnion, {
    $case: "version",
    value: 1,
  });
  assert.deepEqual(parseCompare('lease("a") = "ff"').targetUnion, { $case: "lease", value: 255n });
});

test("an invalid comparison is rejected with its line and exit code 3", () => {
  for (const line of [
    "",
    "a",
    "val(",
    'val("a") = 1',
    'nuts("a") = "1"',
    'ver("a") = "x"',
    'val("a") == "1"',
    'val("\\q") = "1"',
  ]) {
    assert.throws(
      () => parseCompare(line),
      (error) => {
        assert.ok(error instanceof CommandFailure);
        assert.equal(error.exitCode, 3);
        assert.ok(error.message.includes(line));
        return true;
      },
    );
  }
});

test("words are split as in a shell, with Go's escape sequences in double quotes", () => {
  assert.deepEqual(splitWords(`put "a b\\n" 'c "d"' e`), ["put", "a b\n", 'c "d"', "e"]);
  assert.deepEqual(splitWords('get "" --prefix'), ["get", "", "--prefix"]);
});

test("letters beyond ASCII are kept in keys, values and messages", async () => {
  // The last byte of à is a non-breaking space in latin1.
  const operation = await parseOperation('put à "x\\xff é"', { guardRange: silent, parseLine });
  assert.equal(operation.request?.$case, "requestPut");
  assert.equal(Buffer.from(operation.request.value.key).toString(), "à");
  assert.deepEqual([...operation.request.value.value], [0x78, 0xff, 0x20, 0xc3, 0xa9]);
  const message = 'malformed comparison: val("é") = à; got val("é") = ""';
  assert.throws(() => parseCompare('val("é") = à'), { message });
  const pieces = rawLines(chunks("put \xc3", "\xa0 1\n"));
  assert.equal((await pieces.next()).value, "put à 1", "a letter in two pieces");
  await assert.rejects(parseOperation("put é 1 --lease=à", { guardRange: silent, parseLine }), {
    message: 'bad lease ID (strconv.ParseInt: parsing "à": invalid syntax), expecting ID in Hex',
  });
});

test("operations accept the flags of their commands", async () => {
  const get = await parseOperation("get a --prefix --limit 3", { guardRange: silent, parseLine });
  assert.equal(get.request?.$case, "requestRange");
  assert.deepEqual(get.request.value.rangeEnd, Uint8Array.of(0x62));
  assert.equal(get.request.value.limit, 3);
  const put = await parseOperation("put k v --lease=7 --prev-kv", {
    guardRange: silent,
    parseLine,
  });
  assert.equal(put.request?.$case, "requestPut");
  assert.equal(put.request.value.lease, 7n);
  const del = await parseOperation("del k --from-key", { guardRange: silent, parseLine });
  assert.equal(del.request?.$case, "requestDeleteRange");
  await assert.rejects(parseOperation("watch k", { guardRange: silent, parseLine }), {
    message: "invalid txn request: watch k",
  });
  await assert.rejects(parseOperation("get", { guardRange: silent, parseLine }), {
    message: "invalid txn compare request: get",
  });
});

test("a transaction has three sections, each terminated by an empty line; the input may be split anywhere", async () => {
  const lines = rawLines(chunks('val("a") = "1', '"\n\nput a \xff', "\n\n", "get a\n\n"));
  const prompts: string[] = [];
  const request = await readTxn({
    nextLine: async () => {
      const next = await lines.next();
      return next.done === true ? undefined : next.value;
    },
    prompt: (text) => prompts.push(text),
    guardRange: silent,
    parseLine,
  });
  assert.deepEqual(
    [request.compare.length, request.success.length, request.failure.length],
    [1, 1, 1],
  );
  const [put] = request.success;
  assert.equal(put?.request?.$case, "requestPut");
  assert.deepEqual(put.request.value.value, Uint8Array.of(0xff));
  assert.equal(prompts.length, 3);
});

test("an incomplete transaction is rejected", async () => {
  const lines = rawLines(chunks("\nput a 1\n"));
  const nextLine = async (): Promise<string | undefined> => {
    const next = await lines.next();
    return next.done === true ? undefined : next.value;
  };
  await assert.rejects(readTxn({ nextLine, prompt: silent, guardRange: silent, parseLine }), {
    message: "EOF",
    exitCode: 3,
  });
});

test("the end of a prefix is the next key without it, and the prefix is not modified", () => {
  const prefix = Buffer.from([1, 0xff]);
  assert.deepEqual(prefixEnd(prefix), Uint8Array.of(2));
  assert.deepEqual([...prefix], [1, 0xff]);
  assert.deepEqual(prefixEnd(Uint8Array.of(0xff, 0xff)), Uint8Array.of(0));
});
