/**
 * `walnut/etcd3` has every export of npm `etcd3`, with types that a program for the one can use
 * with the other.
 *
 * The list comes from the declarations of `etcd3`. For each name the compiler checks an assignment:
 * messages and options in both directions, classes by their public members, constants by their
 * values.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import * as npm from "etcd3";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

const DECLARATIONS = join(PROJECT, "node_modules", "etcd3", "lib");
/** Of the modules that `etcd3` exports as a whole. */
const MODULES = [
  "auth",
  "builder",
  "election",
  "errors",
  "index",
  "lease",
  "lock",
  "namespace",
  "options",
  "range",
];
const FILES = [...MODULES, "rpc", "stm"].map((name) => join(DECLARATIONS, `${name}.d.ts`));

/** By the number of their type parameters. */
const GENERIC: Readonly<Record<string, string>> = {
  ICallable: "<unknown>",
  IResponseStream: "<string>",
  IRequestStream: "<string>",
  IDuplexStream: "<string, string>",
  RangeBuilder: "<string>",
};

/** Names that are not compared, and why that does not concern programs. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  RecoverableError: "a symbol of its own",
  ICallable:
    "gives access to channels of grpc-js, which the adapter does not have; the next test uses a mock",
};

/** Types of which programs pass values to the client, or receive them, but not both. */
const ONE_WAY: Readonly<Record<string, "passed" | "received">> = {
  IOptions: "passed",
  IResponseStream: "received",
  IDuplexStream: "received",
};

interface Declared {
  readonly name: string;
  readonly kind: "type" | "class" | "constant";
}

function declaredNames(): Declared[] {
  const found = new Map<string, Declared>();
  const declaration =
    /^export (?:declare )?(?:abstract )?(?:const )?(interface|type|class|enum|function) (\w+)/gm;
  for (const file of FILES) {
    const text = readFileSync(file, "utf8");
    for (const [, keyword, name] of text.matchAll(declaration) as Iterable<
      [string, string, string]
    >) {
      let kind: "class" | "constant" | "type" = "type";
      if (keyword === "class") kind = "class";
      else if (keyword === "enum" || keyword === "function") kind = "constant";
      found.set(name, { name, kind });
    }
    for (const [, name] of text.matchAll(/^export declare const (\w+):/gm) as Iterable<
      [string, string]
    >) {
      found.set(name, { name, kind: "constant" });
    }
  }
  for (const name of ["WatchBuilder", "Watcher"]) found.set(name, { name, kind: "class" });
  return [...found.values()];
}

const PRELUDE = `
type Plain = string | number | boolean | bigint | symbol | null | undefined | Buffer | AbortSignal | Date;
/**
 * The public members, also of everything that they return: classes with private members are never assignable. Without
 * \`transact\`, which gives the program such a class, and \`mock\`, whose streams are channels of grpc-js.
 */
type Open<V> = V extends Plain ? V
  : V extends (...args: infer A) => infer R ? (...args: A) => Open<R>
  : V extends Promise<infer R> ? Promise<Open<R>>
  : V extends readonly (infer E)[] ? Open<E>[]
  : V extends object ? { [K in keyof V as K extends symbol | "transact" | "mock" ? never : K]: Open<V[K]> } : V;
`;

function checkOf({ name, kind }: Declared, at: number): string {
  const type = name + (GENERIC[name] ?? "");
  switch (kind) {
    case "type":
      return [
        ONE_WAY[name] === "passed"
          ? ""
          : `export const to${at} = (x: Open<Ours.${type}>): Open<Theirs.${type}> => x;`,
        ONE_WAY[name] === "received"
          ? ""
          : `export const from${at} = (x: Theirs.${type}): Ours.${type} => x;`,
      ].join(" ");
    case "class":
      return `export const to${at} = (x: Open<Ours.${type}>): Open<Theirs.${type}> => x;`;
    case "constant":
      return `export const to${at} = (x: typeof Ours.${name}): Open<typeof Theirs.${name}> => x;`;
  }
}

test("every exported type of etcd3 exists and can be assigned", async () => {
  const names = declaredNames();
  assert.ok(names.length > 180, `${names.length} names`);
  const checked = names.filter(({ name }) => !Object.hasOwn(EXCEPTIONS, name));
  const folder = mkdtempSync(join(tmpdir(), "walnut-types-"));
  try {
    const file = join(folder, "check.ts");
    const imports = [
      `import type * as Theirs from ${JSON.stringify(join(DECLARATIONS, "index.js"))};`,
      `import type * as Ours from ${JSON.stringify(join(PROJECT, "dist/package/types/client/etcd3/exports.js"))};`,
    ];
    const constructors = `
      export const client = (x: ConstructorParameters<typeof Theirs.Etcd3>): ConstructorParameters<typeof Ours.Etcd3> => x;
      export const range = (x: ConstructorParameters<typeof Theirs.Range>): ConstructorParameters<typeof Ours.Range> => x;`;
    writeFileSync(file, [...imports, PRELUDE, constructors, ...checked.map(checkOf)].join("\n"));
    const tsc = join(PROJECT, "node_modules", "typescript", "bin", "tsc");
    const options =
      "--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node";
    const typeRoots = ["--typeRoots", join(PROJECT, "node_modules", "@types")];
    const { code, stdout } = await run(process.execPath, [
      tsc,
      ...options.split(" "),
      ...typeRoots,
      file,
    ]);
    assert.equal(code, 0, stdout);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("every exported value of etcd3 exists", () => {
  const missing = Object.keys(npm).filter(
    (name) => !/^(__esModule|default|module.exports)$/.test(name) && !(name in adapter),
  );
  assert.deepEqual(missing, []);
  const { Ascend } = adapter.SortOrder;
  assert.deepEqual([Ascend, (adapter.SortOrder as Record<number, string>)[Ascend]], [1, "Ascend"]);
});

test("errors have the classes, names and ancestors of etcd3", () => {
  const classes = Object.entries(npm).filter(
    ([name]) => name.endsWith("Error") && name !== "RecoverableError",
  );
  for (const [name, theirs] of classes) {
    if (!(theirs as { prototype?: unknown }).prototype || !/^[A-Z]/.test(name)) continue;
    const ours = (adapter as unknown as Record<string, new (text: string) => Error>)[name]!;
    const ancestors = (type: unknown): string[] =>
      typeof type !== "function" || type === Function.prototype
        ? []
        : [type.name, ...ancestors(Object.getPrototypeOf(type))];
    assert.deepEqual(ancestors(ours), ancestors(theirs), name);
    const error = new ours("x");
    const { isRecoverableError } = adapter;
    assert.equal(error.name, name);
    const other = new (theirs as new (text: string) => Error)("x");
    assert.equal(isRecoverableError(error), npm.isRecoverableError(other), name);
  }
  assert.ok(classes.length > 30, `${classes.length} classes`);
});
