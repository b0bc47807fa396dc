/**
 * Checks the imports of the sources against `docs/architecture.md`. Imports of types and dynamic
 * imports count like all others. `test/project/architecture.test.ts` runs this check.
 */
import { globSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { type Architecture, isTestCode } from "./architecture.ts";

/** The files that each file imports. All paths start at the project's root. */
export type ImportGraph = ReadonlyMap<string, readonly string[]>;

const BLOCK_COMMENT = /^\s*\/\*.*?\*\//gms;
const RELATIVE_IMPORT = /\b(?:from|import)\s*\(?\s*"(\.{1,2}\/[^"]+\.ts)"/g;

/** Reads the imports of the product and of the simulation, without their tests. */
export function readImports(root: string): ImportGraph {
  const graph = new Map<string, string[]>();
  for (const path of globSync("{src,sim}/**/*.ts", { cwd: root })) {
    if (isTestCode(path)) continue;
    const code = readFileSync(join(root, path), "utf8").replace(BLOCK_COMMENT, "");
    const specifiers = Array.from(code.matchAll(RELATIVE_IMPORT), (match) => match[1]!);
    graph.set(
      path,
      specifiers.map((specifier) => posix.join(posix.dirname(path), specifier)),
    );
  }
  return graph;
}

/** Returns a sentence for each violation of the architecture. */
export function checkImports(architecture: Architecture, graph: ImportGraph): string[] {
  const problems = checkTable(architecture);
  for (const [path, imports] of graph) {
    if (path.startsWith("src/")) problems.push(...checkFile(architecture, path, imports));
  }
  for (const cycle of findCycles(graph)) {
    problems.push(`imports have a cycle: ${cycle.join(" → ")}`);
  }
  return problems;
}

/** The table itself must follow the diagram, and must have no cycle. */
function checkTable(architecture: Architecture): string[] {
  const problems: string[] = [];
  for (const { name, buildsOn } of architecture.modules.values()) {
    if (architecture.foundationsOf(name).has(name)) problems.push(`${name} builds on itself`);
    for (const foundation of buildsOn) {
      if (!architecture.modules.has(foundation)) {
        problems.push(`${name} builds on ${foundation}, which the table of modules lacks`);
      } else if (!architecture.hasArrow(name, foundation)) {
        problems.push(`${name} builds on ${foundation}, but the diagram has no such arrow`);
      }
    }
  }
  return problems;
}

function checkFile(architecture: Architecture, path: string, imports: readonly string[]): string[] {
  const from = architecture.moduleOf(path)?.name;
  if (from === undefined) return [`${path} belongs to no module of the table`];

  const foundations = architecture.foundationsOf(from);
  const problems: string[] = [];
  for (const imported of imports) {
    const to = architecture.moduleOf(imported)?.name;
    if (to === undefined || isTestCode(imported)) {
      problems.push(`${path} imports ${imported}, which is no part of the product`);
    } else if (!architecture.hasArrow(from, to)) {
      problems.push(`${path} imports ${imported}, but the diagram has no such arrow`);
    } else if (to !== from && !foundations.has(to)) {
      problems.push(`${path} imports ${imported}, but ${from} does not build on ${to}`);
    }
  }
  return problems;
}

/** A depth-first search has found a cycle when it meets a file that is on its current path. */
function findCycles(graph: ImportGraph): string[][] {
  const cycles: string[][] = [];
  const finished = new Set<string>();
  const currentPath: string[] = [];

  const visit = (file: string): void => {
    if (finished.has(file)) return;
    const position = currentPath.indexOf(file);
    if (position >= 0) {
      cycles.push([...currentPath.slice(position), file]);
      return;
    }
    currentPath.push(file);
    for (const imported of graph.get(file) ?? []) visit(imported);
    currentPath.pop();
    finished.add(file);
  };

  for (const file of graph.keys()) visit(file);
  return cycles;
}
