/**
 * The transaction builder of `walnut/etcd3`. It builds a request for etcd's `Txn` call: a list of
 * conditions, and the operations for each outcome. `Namespace.if` creates the builder with its
 * first condition.
 */
import { type NamespacePrefix, toBuffer } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import { CompareResult, CompareTarget } from "../rpc/enums.ts";
import type { ICompare, IRequestOp, ITxnResponse } from "../rpc/messages.ts";
import type { KVClient } from "../rpc/services.ts";
import { mustLookUp } from "./must-look-up.ts";
import type { IOperation } from "./range-builders.ts";

/** The comparison that each operator stands for. */
export const comparator: Readonly<Record<"==" | "===" | ">" | "<" | "!=" | "!==", CompareResult>> =
  {
    "==": CompareResult.Equal,
    "===": CompareResult.Equal,
    ">": CompareResult.Greater,
    "<": CompareResult.Less,
    "!=": CompareResult.NotEqual,
    "!==": CompareResult.NotEqual,
  };

/** A property of a key that can be compared, and the field of `ICompare` that has the operand. */
export interface ICompareTarget {
  value: CompareTarget;
  key: keyof ICompare;
}

/** For each property that can be compared, the field of `ICompare` that has the operand. */
export const compareTarget: { [Target in keyof typeof CompareTarget]: keyof ICompare } = {
  Value: "value",
  Version: "version",
  Create: "create_revision",
  Mod: "mod_revision",
  Lease: "lease",
};

/** A transaction. It executes `then` if all conditions are true, and `else` otherwise. */
export class ComparatorBuilder {
  readonly #kv: KVClient;
  readonly #namespace: NamespacePrefix;
  readonly #compare: ICompare[] = [];
  /** The requests of the branches are promises, because a put may wait for its lease's ID. */
  #success: Promise<IRequestOp>[] = [];
  #failure: Promise<IRequestOp>[] = [];
  #callOptions: ICallOptions | undefined;

  constructor(kv: KVClient, namespace: NamespacePrefix) {
    this.#kv = kv;
    this.#namespace = namespace;
  }

  /** Sets the options of the call. */
  options(options: ICallOptions | undefined): this {
    this.#callOptions = options;
    return this;
  }

  /** Adds a condition, which compares the property `column` of a key with `value`. */
  and(
    key: string | Buffer,
    column: keyof typeof CompareTarget,
    cmp: keyof typeof comparator,
    value: string | Buffer | number,
  ): this {
    const field = mustLookUp(compareTarget, column, "comparison target");
    this.#compare.push({
      key: this.#namespace.applyKey(toBuffer(key)),
      result: mustLookUp(comparator, cmp, "comparison"),
      target: CompareTarget[column],
      [field]: column === "Value" ? toBuffer(value) : value,
    });
    return this;
  }

  /** Sets the operations to execute if all conditions are true. */
  // oxlint-disable-next-line unicorn/no-thenable -- it is a transaction, not a promise
  then(...clauses: (IRequestOp | IOperation)[]): this {
    this.#success = this.mapOperations(clauses);
    return this;
  }

  /** Sets the operations to execute if any condition is false. */
  else(...clauses: (IRequestOp | IOperation)[]): this {
    this.#failure = this.mapOperations(clauses);
    return this;
  }

  /** Executes the transaction. */
  async commit(): Promise<ITxnResponse> {
    const [success, failure] = await Promise.all([
      Promise.all(this.#success),
      Promise.all(this.#failure),
    ]);
    return this.#kv.txn({ compare: this.#compare, success, failure }, this.#callOptions);
  }

  /** Converts builders into the requests of their operations. A request is taken as it is. */
  mapOperations(ops: (IRequestOp | IOperation)[]): Promise<IRequestOp>[] {
    return ops.map((operation) => {
      const request = "op" in operation ? operation.op() : Promise.resolve(operation);
      // `commit` throws this error, which must not count as an unhandled rejection until then.
      request.catch(() => undefined);
      return request;
    });
  }
}
