/**
 * Reads the rules of the architecture from `docs/architecture.md`: the diagram of the areas, and
 * the table of the modules. The page is their only source, so what a reader sees is what is
 * checked.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** A row of the table of modules. */
export interface Module {
  /** The module's directory below `src/`, such as `storage/wal`. */
  readonly name: string;
  /** A pure module does all I/O through interfaces, so that the simulation can run it. */
  readonly isPure: boolean;
  readonly buildsOn: readonly string[];
}

const ARROW = /^ +(\w+) --> ([\w &]+)$/gm;
const MODULE_ROW = /^\| `([\w/-]+)\/` +\| (yes|no) +\|([^|]*)\|/gm;

/** These areas may import all areas that a path of arrows leads to. */
const TOP_AREAS = new Set(["main", "tools", "cli", "config", "readers", "testing"]);

export class Architecture {
  readonly modules = new Map<string, Module>();
  /** The areas that each area points to in the diagram. */
  readonly #arrows = new Map<string, readonly string[]>();

  /** @param root the project's directory */
  static read(root: string): Architecture {
    return new Architecture(readFileSync(join(root, "docs/architecture.md"), "utf8"));
  }

  constructor(page: string) {
    for (const [, from, targets] of page.matchAll(ARROW)) {
      this.#arrows.set(from!, targets!.split(" & "));
    }
    for (const [, name, pure, list] of page.matchAll(MODULE_ROW)) {
      const buildsOn = list!.match(/[\w/-]+/g) ?? [];
      this.modules.set(name!, { name: name!, isPure: pure === "yes", buildsOn });
    }
  }

  /** Returns the innermost module that contains a path such as `src/storage/wal/writer.ts`. */
  moduleOf(path: string): Module | undefined {
    const [top, ...parts] = path.split("/");
    if (top !== "src") return undefined;
    for (let depth = parts.length - 1; depth > 0; depth--) {
      const module = this.modules.get(parts.slice(0, depth).join("/"));
      if (module !== undefined) return module;
    }
    return undefined;
  }

  /** Whether the diagram lets the area of the module `from` import the area of the module `to`. */
  hasArrow(from: string, to: string): boolean {
    const [fromArea, toArea] = [areaOf(from), areaOf(to)];
    if (toArea === fromArea || toArea === "base") return true;

    const targets = new Set(this.#arrows.get(fromArea));
    if (!TOP_AREAS.has(fromArea)) return targets.has(toArea);
    // The loop also visits the areas that it adds.
    for (const target of targets) {
      for (const next of this.#arrows.get(target) ?? []) targets.add(next);
    }
    return targets.has(toArea);
  }

  /** Returns the modules that a module builds on, directly or through other modules. */
  foundationsOf(name: string): Set<string> {
    const foundations = new Set(this.modules.get(name)?.buildsOn);
    // The loop also visits the names that it adds.
    for (const foundation of foundations) {
      for (const next of this.modules.get(foundation)?.buildsOn ?? []) foundations.add(next);
    }
    return foundations;
  }
}

function areaOf(moduleName: string): string {
  return moduleName.split("/")[0]!;
}

/** Whether a file is a test or a helper of tests. Such files may import anything. */
export function isTestCode(path: string): boolean {
  return path.endsWith(".test.ts") || path.includes("/test-support/");
}
