/**
 * The builder that `etcd.transaction` returns. It builds one request for etcd's `Txn` call: a list
 * of conditions, the operations to run if all conditions hold, and the operations to run otherwise.
 * The server executes it atomically.
 *
 * The builder is immutable, so that each method can return a type that lists the results of the
 * operations so far.
 */
import { exactNumber } from "../../base/input/exact-integers.ts";
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  PutRequest,
  RangeRequest,
  type RequestOp,
  type ResponseOp,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  checkCallOptions,
  type Connection,
  WRITE_OPTIONS,
  type WriteOptions,
} from "./connection.ts";
import type { Entry, KeyRange, KeyspaceView } from "./entries.ts";
import { throwAfterWrite } from "./invalid-values.ts";
import { leaseIdOf, type LeaseLike } from "./leases/lease.ts";
import { describeValue } from "./values.ts";

/** The property of a key that a condition compares. */
export type ConditionTarget = "value" | "version" | "createRevision" | "modRevision";
/** The operator with which a condition compares. */
export type ConditionOperator = "=" | "!=" | "<" | ">";

/** A lock or a leadership, on which a transaction can depend through `ifHeld`. */
export interface Holding {
  /** A condition that is true as long as the lock or the leadership is held. */
  readonly condition: Compare;
}

/** The result of a transaction. `results` has one item for each operation that was executed. */
export type TransactionResult<Then, Else> =
  | { readonly succeeded: true; readonly revision: number; readonly results: Then }
  | { readonly succeeded: false; readonly revision: number; readonly results: Else };

/** A read, a put or a delete in a transaction. */
interface Operation {
  readonly request: RequestOp;
  /** Converts the server's response into the operation's result, or into a promise of it. */
  readonly resultOf: (response: NonNullable<ResponseOp["response"]>) => unknown;
}

/** What has been added to a transaction so far. */
interface Clauses {
  readonly conditions: readonly Compare[];
  /** The operations of the branch that is being built. */
  readonly operations: readonly Operation[];
  /** The operations that were added before `else`. Is undefined until `else` is called. */
  readonly thenOperations: readonly Operation[] | undefined;
}

const NO_RANGE_END = new Uint8Array(0);

const { VERSION, CREATE, MOD } = Compare_CompareTarget;
const NUMERIC_TARGETS = { version: VERSION, createRevision: CREATE, modRevision: MOD };
const OPERATORS: Readonly<Record<ConditionOperator, Compare_CompareResult>> = {
  "=": Compare_CompareResult.EQUAL,
  "!=": Compare_CompareResult.NOT_EQUAL,
  "<": Compare_CompareResult.LESS,
  ">": Compare_CompareResult.GREATER,
};

/**
 * A transaction that is being built. Each method returns a new transaction, and `commit` sends it.
 *
 *     await etcd.transaction().ifMissing("owner").put("owner", "me").else().get("owner").commit();
 *
 * `Results` lists the result types of the current branch. After `else`, `Then` lists the result
 * types of the first branch.
 */
export class Transaction<
  Value,
  Results extends unknown[] = [],
  Then extends unknown[] | undefined = undefined,
  Input = Value,
> {
  readonly #connection: Connection;
  readonly #view: KeyspaceView<Value, Input>;
  readonly #clauses: Clauses;

  constructor(
    connection: Connection,
    view: KeyspaceView<Value, Input>,
    clauses: Clauses = { conditions: [], operations: [], thenOperations: undefined },
  ) {
    this.#connection = connection;
    this.#view = view;
    this.#clauses = clauses;
  }

  /** Adds the condition that a key does not exist. */
  ifMissing(key: string | Uint8Array): Transaction<Value, Results, Then, Input> {
    return this.if(key, "createRevision", "=", 0);
  }

  /** Adds the condition that a key exists. */
  ifExists(key: string | Uint8Array): Transaction<Value, Results, Then, Input> {
    return this.if(key, "createRevision", ">", 0);
  }

  /** Adds the condition that a key has not been changed or deleted since its entry was read. */
  ifUnchanged({ keyBytes, modRevision }: Entry<unknown>): Transaction<Value, Results, Then, Input> {
    return this.if(keyBytes, "modRevision", "=", modRevision);
  }

  /**
   * Adds the condition that a lock or a leadership is still held. Without this condition, a program
   * that was cut off from the cluster may write after its successor has taken over.
   */
  ifHeld({ condition }: Holding): Transaction<Value, Results, Then, Input> {
    return this.#withCondition(condition);
  }

  /**
   * Adds a condition on the value, the version or a revision of a key. The version and the
   * revisions of a missing key are 0.
   */
  if(key: string | Uint8Array, target: "value", operator: ConditionOperator, operand: Input): this;
  if(
    key: string | Uint8Array,
    target: Exclude<ConditionTarget, "value">,
    operator: ConditionOperator,
    operand: number | string,
  ): this;
  if(
    key: string | Uint8Array,
    target: ConditionTarget,
    operator: ConditionOperator,
    operand: unknown,
  ): this {
    const result = Object.hasOwn(OPERATORS, operator) ? OPERATORS[operator] : undefined;
    if (result === undefined) {
      throw new TypeError(`the operator must be =, !=, < or >, found ${describeValue(operator)}`);
    }
    const condition = {
      key: this.#view.storedKey(key),
      rangeEnd: NO_RANGE_END,
      result,
      ...this.#targetFields(target, operand),
    };
    return this.#withCondition(condition) as this;
  }

  /** Adds a put. Its result is undefined. */
  put(
    key: string | Uint8Array,
    value: Input,
    options: { readonly lease?: LeaseLike | undefined } = {},
  ): Transaction<Value, [...Results, undefined], Then, Input> {
    checkCallOptions(options, "put", ["lease", ...WRITE_OPTIONS]);
    const put = {
      ...PutRequest.create(),
      key: this.#view.storedKey(key),
      value: this.#view.format.encode(value),
      lease: leaseIdOf(options.lease),
    };
    return this.#withOperation({ request: { $case: "requestPut", value: put } }, () => undefined);
  }

  /** Adds a read of one key. Its result is the value, or undefined if the key does not exist. */
  get(key: string | Uint8Array): Transaction<Value, [...Results, Value | undefined], Then, Input> {
    const range = { ...RangeRequest.create(), key: this.#view.storedKey(key) };
    return this.#withOperation({ request: { $case: "requestRange", value: range } }, (response) => {
      const kv = response.$case === "responseRange" ? response.value.kvs[0] : undefined;
      return kv === undefined ? undefined : this.#view.decodeValue(kv);
    });
  }

  /** Adds a read of a range. Its result is the entries of the range. */
  entries(keys: KeyRange): Transaction<Value, [...Results, Entry<Value>[]], Then, Input> {
    const range = { ...RangeRequest.create(), ...this.#view.storedRange(keys) };
    return this.#withOperation({ request: { $case: "requestRange", value: range } }, (response) => {
      return response.$case === "responseRange" ? this.#view.decodeEntries(response.value.kvs) : [];
    });
  }

  /** Adds a delete of a key or a range. Its result is the number of deleted keys. */
  delete(
    keys: string | Uint8Array | KeyRange,
  ): Transaction<Value, [...Results, number], Then, Input> {
    // A second argument, such as the end of a range, must not be ignored silently.
    if (arguments.length > 1) {
      throw new TypeError("delete takes only a key, { prefix } or { from, to }");
    }
    const range = { ...this.#view.storedRange(keys, true), prevKv: false };
    return this.#withOperation(
      { request: { $case: "requestDeleteRange", value: range } },
      (response) => {
        return response.$case === "responseDeleteRange" ? response.value.deleted : 0;
      },
    );
  }

  /** Begins the second branch, whose operations are executed if any condition does not hold. */
  else(
    this: Transaction<Value, Results, undefined, Input>,
  ): Transaction<Value, [], Results, Input> {
    const { conditions, operations, thenOperations } = this.#clauses;
    if (thenOperations !== undefined) throw new TypeError("a transaction has one else()");
    const clauses = { conditions, operations: [], thenOperations: operations };
    return new Transaction(this.#connection, this.#view, clauses);
  }

  /**
   * Sends the transaction. In the result, `succeeded` says whether all conditions held, and
   * `results` has the result of each operation of the executed branch.
   *
   * @throws EtcdError; InvalidValueError; the signal's reason
   */
  async commit(
    options?: WriteOptions,
  ): Promise<
    Then extends unknown[] ? TransactionResult<Then, Results> : TransactionResult<Results, []>
  > {
    checkCallOptions(options, "commit", WRITE_OPTIONS);
    const { success, failure } = branchesOf(this.#clauses);
    const request = {
      compare: [...this.#clauses.conditions],
      success: success.map((operation) => operation.request),
      failure: failure.map((operation) => operation.request),
    };

    // 1. Check the values of both branches. Without a schema, nothing is awaited here, so writes
    //    are sent in the order of their calls.
    if (this.#view.format.checksWrites === true) {
      for (const { request: operation } of [...request.success, ...request.failure]) {
        if (operation?.$case === "requestPut") await this.#view.checkBeforeWrite(operation.value);
      }
    }

    // 2. Send the request. A transaction that only reads is safe to retry, like any other read.
    const kind = success.every(isRead) && failure.every(isRead) ? "read" : "write";
    const { succeeded, header, responses } = await this.#connection[kind](
      (client, attemptOptions) => client.txn(request, attemptOptions),
      options,
    );

    // 3. Decode the results of the branch that the server has executed.
    const executed = succeeded ? success : failure;
    const hasWritten = !executed.every(isRead);
    const decoding = Promise.all(
      executed.map((operation, index) => operation.resultOf(responses[index]!.response!)),
    );
    const results = await decoding.catch(hasWritten ? throwAfterWrite : undefined);
    return { succeeded, revision: header!.revision, results } as Awaited<
      ReturnType<typeof this.commit>
    >;
  }

  /** Returns the fields of a `Compare` that say which property is compared, and with what. */
  #targetFields(
    target: ConditionTarget,
    operand: unknown,
  ): Pick<Compare, "target" | "targetUnion"> {
    if (target === "value") {
      const value = this.#view.format.encode(operand as Input);
      return { target: Compare_CompareTarget.VALUE, targetUnion: { $case: "value", value } };
    }
    if (Object.hasOwn(NUMERIC_TARGETS, target)) {
      return {
        target: NUMERIC_TARGETS[target],
        targetUnion: { $case: target, value: exactNumber(operand, target) },
      };
    }
    throw new TypeError(
      `a condition is on value, version, createRevision or modRevision, found ${target}`,
    );
  }

  #withOperation<Result>(
    request: RequestOp,
    resultOf: Operation["resultOf"],
  ): Transaction<Value, [...Results, Result], Then, Input> {
    const operations = [...this.#clauses.operations, { request, resultOf }];
    return new Transaction(this.#connection, this.#view, { ...this.#clauses, operations });
  }

  #withCondition(condition: Compare): Transaction<Value, Results, Then, Input> {
    const conditions = [...this.#clauses.conditions, condition];
    return new Transaction(this.#connection, this.#view, { ...this.#clauses, conditions });
  }
}

/** Assigns the operations to the two branches of etcd's request. */
function branchesOf({
  operations,
  thenOperations,
}: Clauses): Record<"success" | "failure", readonly Operation[]> {
  if (thenOperations === undefined) return { success: operations, failure: [] };
  return { success: thenOperations, failure: operations };
}

function isRead(operation: Operation): boolean {
  return operation.request.request?.$case === "requestRange";
}
