import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesFromLatin1 } from "../../base/binary/text.ts";
import { silentLog } from "../../base/platform/log.ts";
import { Permission_Type as PermissionType } from "../../base/proto/generated/authpb/auth.ts";
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import { AuthTables } from "./auth-tables.ts";
import { AuthError, DeniedError } from "./errors.ts";
import { RequestChecks } from "./request-checks.ts";
import { MemoryTable } from "../../base/collections/memory-table.ts";

const bytes = bytesFromLatin1;

/**
 * `alice` may read keys that begin with r, write those with w, and both with b. Lease 7 has a key
 * of each kind, lease 8 only writable ones.
 */
function checksFixture(): (
  run: (checks: RequestChecks, alice: { username: string; revision: number }) => void,
) => string {
  const tokens = { enable: () => undefined, disable: () => undefined, invalidate: () => undefined };
  const tables = new AuthTables(new MemoryTable(), tokens, silentLog);
  for (const name of ["root", "alice"]) {
    tables.addUser({ name, password: "", options: { noPassword: true }, hashedPassword: "" });
  }
  tables.grantRole({ user: "root", role: "root" });
  tables.addRole("role");
  for (const [permType, key, rangeEnd] of [
    [PermissionType.READ, "r", "s"],
    [PermissionType.WRITE, "w", "x"],
    [PermissionType.READWRITE, "b", "c"],
  ] as const) {
    tables.grantPermission({
      name: "role",
      perm: { permType, key: bytes(key), rangeEnd: bytes(rangeEnd) },
    });
  }
  tables.grantRole({ user: "alice", role: "role" });
  tables.enable();
  const leases = new Map([
    [7n, ["b1", "r1", "w1", "z1"]],
    [8n, ["b1", "w1"]],
    [9n, ["b1", "r1"]],
  ]);
  const keysOf = (lease: bigint): Uint8Array[] =>
    (leases.get(lease) ?? []).map((key) => bytes(key));
  const checks = new RequestChecks(tables, {
    maybeKeyOutside: (lease, set) => keysOf(lease).find((key) => !set.hasKeyIn(key, 0, key.length)),
  });
  return (run) => {
    try {
      run(checks, { username: "alice", revision: tables.revision });
    } catch (error) {
      if (error instanceof AuthError) return error.code;
      throw error;
    }
    return "done";
  };
}

const DENIED = "AUTH_PERMISSION_DENIED";

const put = (key: string, fields: Partial<PutRequest> = {}): PutRequest =>
  PutRequest.fromPartial({ key: bytes(key), ...fields });
const range = (key: string, rangeEnd = ""): RangeRequest =>
  RangeRequest.fromPartial({ key: bytes(key), rangeEnd: bytes(rangeEnd) });
const deletion = (key: string, rangeEnd = "", prevKv = false): DeleteRangeRequest =>
  DeleteRangeRequest.fromPartial({ key: bytes(key), rangeEnd: bytes(rangeEnd), prevKv });
const txn = (fields: Partial<TxnRequest>): TxnRequest => ({
  compare: [],
  success: [],
  failure: [],
  ...fields,
});
const compare = (key: string, rangeEnd = ""): Compare =>
  Compare.fromPartial({ key: bytes(key), rangeEnd: bytes(rangeEnd) });

const operation = {
  range: (...args: Parameters<typeof range>): RequestOp => ({
    request: { $case: "requestRange", value: range(...args) },
  }),
  put: (...args: Parameters<typeof put>): RequestOp => ({
    request: { $case: "requestPut", value: put(...args) },
  }),
  deletion: (...args: Parameters<typeof deletion>): RequestOp => ({
    request: { $case: "requestDeleteRange", value: deletion(...args) },
  }),
  txn: (fields: Partial<TxnRequest>): RequestOp => ({
    request: { $case: "requestTxn", value: txn(fields) },
  }),
};

test("a range needs read permission, a put and a deletion need write permission", () => {
  const verdict = checksFixture();
  const results = ["r1", "w1", "b1", "z1"].map((key) =>
    [
      verdict((checks, alice) => checks.range(alice, range(key))),
      verdict((checks, alice) => checks.put(alice, put(key))),
      verdict((checks, alice) => checks.deleteRange(alice, deletion(key))),
    ].join(" "),
  );
  assert.deepEqual(results, [
    `done ${DENIED} ${DENIED}`,
    `${DENIED} done done`,
    "done done done",
    `${DENIED} ${DENIED} ${DENIED}`,
  ]);
});

test("a range beyond the readable keys is rejected, and so is one without an upper bound", () => {
  const verdict = checksFixture();
  assert.equal(
    verdict((checks, alice) => checks.range(alice, range("r", "s"))),
    "done",
  );
  assert.equal(
    verdict((checks, alice) => checks.range(alice, range("r", "t"))),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.range(alice, range("r", "\0"))),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.deleteRange(alice, deletion("w", "\0"))),
    DENIED,
  );
});

test("a response with previous key-values needs permission to read them", () => {
  const verdict = checksFixture();
  assert.equal(
    verdict((checks, alice) => checks.put(alice, put("w1", { prevKv: true }))),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.put(alice, put("b1", { prevKv: true }))),
    "done",
  );
  assert.equal(
    verdict((checks, alice) => checks.deleteRange(alice, deletion("w1", "w3", true))),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.deleteRange(alice, deletion("b1", "b3", true))),
    "done",
  );
});

test("attaching a key to a lease needs permission to write all keys of the lease", () => {
  const verdict = checksFixture();
  assert.equal(
    verdict((checks, alice) => checks.put(alice, put("b2", { lease: 7n }))),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.put(alice, put("b2", { lease: 8n }))),
    "done",
  );
  assert.equal(
    verdict((checks, alice) => checks.put(alice, put("b2", { lease: 1n }))),
    "done",
    "missing lease",
  );
});

test("revoking a lease needs permission to write all its keys, listing them permission to read them", () => {
  const verdict = checksFixture();
  assert.equal(
    verdict((checks, alice) => checks.leaseWrite(alice, 7n)),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.leaseWrite(alice, 8n)),
    "done",
  );
  assert.equal(
    verdict((checks, alice) => checks.leaseRead(alice, 8n)),
    DENIED,
  );
  assert.equal(
    verdict((checks, alice) => checks.leaseRead(alice, 9n)),
    "done",
  );
  const root = { username: "root", revision: 1 };
  assert.equal(
    verdict((checks) => checks.leaseWrite(root, 7n)),
    "done",
  );
});

test("every part of a transaction is checked: compares and both branches", () => {
  const verdict = checksFixture();
  const results = [
    txn({ compare: [compare("w1")] }),
    txn({ compare: [compare("r1", "\0")] }),
    txn({ success: [operation.range("w1")] }),
    txn({ failure: [operation.range("w1")] }),
    txn({ success: [operation.put("r1")] }),
    txn({ failure: [operation.deletion("r1")] }),
    txn({ success: [operation.deletion("w1", "w3", true)] }),
    txn({
      compare: [compare("r1")],
      success: [operation.put("w1")],
      failure: [operation.range("b1")],
    }),
  ].map((request) => verdict((checks, alice) => checks.txn(alice, request)));
  assert.deepEqual(results, [DENIED, DENIED, DENIED, DENIED, DENIED, DENIED, DENIED, "done"]);
});

test("a nested transaction is checked like the outer one (3.5.28)", () => {
  const verdict = checksFixture();
  const nested = (fields: Partial<TxnRequest>): TxnRequest =>
    txn({ success: [operation.txn({ failure: [operation.txn(fields)] })] });
  const results = [
    nested({ success: [operation.put("r1")] }),
    nested({ failure: [operation.range("w1")] }),
    nested({ compare: [compare("z1")] }),
    nested({ compare: [compare("r1")], success: [operation.put("w1")] }),
  ].map((request) => verdict((checks, alice) => checks.txn(alice, request)));
  assert.deepEqual(results, [DENIED, DENIED, DENIED, "done"]);
});

test("a put in a transaction is checked for its previous key-value and its lease (3.5.30)", () => {
  const verdict = checksFixture();
  const results = [
    txn({ success: [operation.put("w1", { prevKv: true })] }),
    txn({ success: [operation.put("b1", { lease: 7n })] }),
    txn({ success: [operation.txn({ success: [operation.put("w1", { prevKv: true })] })] }),
    txn({ success: [operation.put("b1", { prevKv: true, lease: 8n })] }),
  ].map((request) => verdict((checks, alice) => checks.txn(alice, request)));
  assert.deepEqual(results, [DENIED, DENIED, DENIED, "done"]);
});

test("a denial names a prefix only for the whole transaction of a lock with a name", () => {
  const missing = (key: string, fields: Partial<Compare> = {}): Compare => ({
    ...compare(key),
    target: Compare_CompareTarget.CREATE,
    targetUnion: { $case: "createRevision", value: 0 },
    ...fields,
  });
  const assertWrites = (key: string, fields: Partial<TxnRequest>, expected = [key, ""]): void => {
    const success = [operation.put(key, { lease: 255n })];
    const request = txn({
      compare: [missing(key)],
      success,
      failure: [operation.range(key)],
      ...fields,
    });
    const verdict = checksFixture()((checks, alice) => {
      try {
        checks.txn(alice, request);
      } catch (error) {
        assert.ok(error instanceof DeniedError);
        const need = error.needs.find(({ access }) => access === "write")!;
        assert.deepEqual([need.key, need.rangeEnd], expected);
        throw error;
      }
    });
    assert.equal(verdict, DENIED);
  };
  assertWrites("/job/ff", {}, ["/job/", "/job0"]);
  assertWrites("/ff", {});
  assertWrites("/job/fe", {});
  for (const fields of [
    { compare: [] },
    { compare: [compare("/job/ff")] },
    { compare: [missing("/job/a")] },
    { compare: [missing("/job/ff", { result: Compare_CompareResult.GREATER })] },
    { compare: [missing("/job/ff", { targetUnion: { $case: "createRevision", value: 5 } })] },
    { failure: [] },
    { failure: [operation.range("/job/a")] },
    { failure: [operation.range("/job/ff", "/job/fg")] },
  ]) {
    assertWrites("/job/ff", fields);
  }
});
