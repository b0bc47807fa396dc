/** Lists what the package of a build exports: the values that Node finds, and the names and members that the compiler finds in its declarations. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { pathToFileURL } from "node:url";
import { API, SymbolFlags, type Checker, type Symbol as TypeSymbol, type Type } from "typescript/unstable/sync";
import { PROJECT } from "../support/binaries.js";
import type { Build } from "./build.js";
import type { Interface } from "./interface.js";

interface Manifest {
  readonly exports: Readonly<Record<string, { readonly types: string; readonly default: string }>>;
}

/** @param scratch a folder for the compiler's settings */
export async function listExports({ root }: Build, scratch: string, found: Interface): Promise<void> {
  const entries = Object.entries((JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as Manifest).exports);
  const config = join(scratch, "tsconfig.json");
  const compilerOptions = {
    strict: true,
    module: "nodenext",
    target: "esnext",
    types: ["node"],
    typeRoots: [join(PROJECT, "node_modules/@types")],
  };
  writeFileSync(config, JSON.stringify({ compilerOptions, files: entries.map(([, { types }]) => join(root, types)) }));
  const api = new API({ cwd: scratch });
  try {
    const { program, checker } = api.updateSnapshot({ openProjects: [config] }).getProject(config)!;
    for (const [path, files] of entries) {
      const entry = posix.join("walnut", path);
      const values = Object.keys((await import(pathToFileURL(join(root, files.default)).href)) as object);
      // Node adds these two to a CommonJS module.
      found.add(
        `values ${entry}`,
        values.filter((name) => name !== "default" && name !== "module.exports"),
      );
      const module = checker.getSymbolAtLocation(program.getSourceFile(join(root, files.types))!)!;
      for (const exported of checker.getExportsOfModule(module)) {
        const symbol = (exported.flags & SymbolFlags.Alias) === 0 ? exported : checker.getAliasedSymbol(exported);
        if ((symbol.flags & SymbolFlags.Type) !== 0)
          found.add(`type ${entry} ${exported.name}`, membersOf(checker, checker.getDeclaredTypeOfSymbol(symbol), 1));
        if ((symbol.flags & SymbolFlags.Value) === 0) continue;
        // The text of a constant, such as a version, is no name.
        const type = checker.getBaseTypeOfLiteralType(checker.getTypeOfSymbol(symbol)!)!;
        found.add(`value ${entry} ${exported.name}`, membersOf(checker, type, 0));
      }
    }
  } finally {
    api.close();
  }
}

/**
 * The properties of a type, also inherited ones, and the strings of a union.
 *
 * @param depth the levels of properties whose own members are listed, as in `http.cors`: their types may not be exported by name
 */
function membersOf(checker: Checker, type: Type, depth: number): string[] {
  if (type.isUnionType()) return type.getTypes().flatMap((each) => membersOf(checker, each, depth));
  if (type.isStringLiteralType()) return [JSON.stringify(type.value)];
  if (!(type.isObjectType() || type.isIntersectionType())) return [];
  return checker
    .getPropertiesOfType(type)
    .filter((property) => isPublic(checker, property))
    .flatMap((property) => {
      // The compiler numbers the names of symbols, as in `__@asyncDispose@12`.
      const name = property.name.replace(/^__(@\w+)@\d+$/, "$1");
      const inner = depth > 0 ? membersOf(checker, checker.getTypeOfSymbol(property)!, depth - 1) : [];
      return [name, ...inner.map((each) => `${name}.${each}`)];
    });
}

/** Whether a property is neither private nor marked as internal, and comes neither from JavaScript nor from another package. */
export function isPublic(checker: Checker, property: TypeSymbol): boolean {
  const { name, declarations } = property;
  const isForeign =
    declarations.length > 0 && declarations.every(({ path }) => /\/node_modules\/|^bundled:/.test(path));
  if (isForeign || name.includes("#") || name === "prototype") return false;
  return property.getJsDocTags(checker).every((tag) => tag.name !== "internal");
}
