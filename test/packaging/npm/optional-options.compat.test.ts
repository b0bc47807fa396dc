/**
 * With `exactOptionalPropertyTypes`, `{ signal }` compiles for a signal that may be undefined only
 * if the option's type says so.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import test from "node:test";
import {
  API,
  type Checker,
  SignatureKind,
  type Symbol as TypeSymbol,
  SymbolFlags,
  type Type,
  TypeFlags,
} from "typescript/sync";
import { startEtcd } from "../../../src/testing/exports.ts";
import { PROJECT } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";

/** The types that hold options, with those that have no name. */
const OPTIONS = /(Options|Config|Tls|Dependencies|Limits|Context|Cancelable|^__type)$/;
/** The messages of etcd's protocol, of npm `etcd3` and of HTTP are not options. */
const MESSAGES = /\/(proto|etcd3\/rpc)\/|\/http\/messages\./;
/** A test cluster passes these between its own classes. Programs give them no options. */
const SERVER_PARTS = ["Member", "MemberResources"];

/** Whether a property is not private, and comes neither from JavaScript nor from another package. */
function isPublic({ name, declarations }: TypeSymbol): boolean {
  const isForeign =
    declarations.length > 0 &&
    declarations.every(({ path }) => /\/node_modules\/|^bundled:/.test(path));
  return !isForeign && !name.includes("#") && name !== "prototype";
}

/** Collects the optional properties of the options that a program passes to the package. */
class Options {
  /** By file and name: whether the option accepts undefined. */
  readonly found: (readonly [name: string, acceptsUndefined: boolean])[] = [];
  readonly #checker: Checker;
  readonly #seen = new Set<string>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** @param isInput whether the program makes the values of this type, rather than the package */
  visit(type: Type | undefined, isInput: boolean): void {
    if (type === undefined || !this.#isNew(`${type.id} ${isInput}`)) return;
    const checker = this.#checker;
    if (type.isUnionType() || type.isIntersectionType()) {
      for (const part of type.getTypes()) this.visit(part, isInput);
    }
    if (!type.isObjectType()) return;
    if (type.isTypeReference()) {
      for (const part of checker.getTypeArguments(type)) this.visit(part, isInput);
    }
    const symbol = type.getSymbol();
    if (
      symbol !== undefined &&
      (symbol.flags & SymbolFlags.Class) !== 0 &&
      SERVER_PARTS.includes(symbol.name)
    ) {
      return;
    }
    const isMade = isInput && ((symbol?.flags ?? 0) & SymbolFlags.Class) === 0;
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        // A generic method has endless instances.
        if (
          !this.#isNew(`${signature.declaration?.path} ${signature.declaration?.index} ${isMade}`)
        ) {
          continue;
        }
        for (const parameter of signature.getParameters()) {
          this.visit(checker.getTypeOfSymbol(parameter), !isMade);
        }
        this.visit(checker.getReturnTypeOfSignature(signature), isMade);
      }
    }
    for (const property of checker.getPropertiesOfType(type)) {
      if (!isPublic(property)) continue;
      const inner = checker.getTypeOfSymbol(property);
      const place = relative(PROJECT, property.declarations[0]?.path ?? "");
      const isOptional =
        (property.flags & SymbolFlags.Optional) !== 0 &&
        (property.flags & SymbolFlags.Method) === 0;
      if (isMade && isOptional && OPTIONS.test(symbol?.name ?? "") && !MESSAGES.test(place)) {
        this.found.push([
          `${place}: ${symbol?.name}.${property.name}`,
          this.#acceptsUndefined(inner),
        ]);
      }
      this.visit(inner, isMade);
    }
  }

  /**
   * For the compiler, a property that is left out has another type than `undefined`, with the same
   * flags.
   */
  #acceptsUndefined(type: Type): boolean {
    if (type.isUnionType()) return type.getTypes().some((part) => this.#acceptsUndefined(part));
    return (
      (type.flags & (TypeFlags.Any | TypeFlags.Unknown)) !== 0 ||
      type.id === this.#checker.getUndefinedType().id
    );
  }

  #isNew(key: string): boolean {
    return this.#seen.size < this.#seen.add(key).size;
  }
}

test("each optional option of the public API accepts undefined", (t) => {
  const { folder } = TestServers.for(t);
  const manifest = JSON.parse(readFileSync(join(PROJECT, "package.json"), "utf8")) as {
    exports: Record<string, { types: string }>;
  };
  const files = Object.values(manifest.exports).map(({ types }) => join(PROJECT, types));
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    module: "nodenext",
    target: "esnext",
    types: ["node"],
    typeRoots: [join(PROJECT, "node_modules/@types")],
  };
  const config = join(folder, "tsconfig.json");
  writeFileSync(config, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: folder });
  t.after(() => api.close());
  const { program, checker } = api
    .createSnapshot({ openProjects: [config] })
    .getConfiguredProject(config)!;
  const options = new Options(checker);
  for (const file of files) {
    for (const exported of checker.getExportsOfModule(
      checker.getSymbolAtLocation(program.getSourceFile(file)!)!,
    )) {
      const symbol =
        (exported.flags & SymbolFlags.Alias) === 0 ? exported : checker.getAliasedSymbol(exported);
      if ((symbol.flags & SymbolFlags.Value) !== 0) {
        options.visit(checker.getTypeOfSymbol(symbol), false);
      }
    }
  }
  assert.ok(options.found.some(([name]) => name.endsWith("CallOptions.signal")));
  const strict = new Set(options.found.filter(([, accepts]) => !accepts).map(([name]) => name));
  assert.equal(strict.size, 0, `add "| undefined" to:\n${[...strict].sort().join("\n")}`);
});

test("an option that is undefined keeps its default", async () => {
  await using etcd = await startEtcd({
    auth: { authToken: undefined, bcryptCost: undefined },
    http: { gateway: undefined, cors: undefined },
    member: { name: undefined, heartbeatMs: undefined, initialCluster: undefined },
  });
  await etcd.client.put("a", "1", { signal: undefined, timeoutMs: undefined, lease: undefined });
  const options = {
    limit: undefined,
    pageSize: undefined,
    revision: undefined,
    serializable: undefined,
  };
  assert.equal(
    (await etcd.client.entries({ from: "a", to: undefined }, options).toArray()).length,
    1,
  );
  const response = await fetch(`${etcd.url}/v3/cluster/member/list`, {
    method: "POST",
    body: "{}",
  });
  assert.match(await response.text(), /"name":"default"/);
});
