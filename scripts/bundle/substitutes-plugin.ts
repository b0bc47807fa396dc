/** Substitutes other code for the modules that cannot go into the bundle as they are. */
import { readFileSync } from "node:fs";
import type { Plugin } from "rolldown";
import { readProjectManifest } from "../project/manifest.ts";
import { moduleName, rejectUnmatched } from "./module-patterns.ts";
import { OWN_PATH } from "./placeholders.ts";
import type { Trick } from "./tricks.ts";

const { version, optionalDependencies } = readProjectManifest();
const koffiVersion = optionalDependencies["@koromix/koffi-linux-x64"];

/**
 * These modules find a file relative to their own path, which the bundle does not preserve. The
 * names that begin with `WALNUT_` are filled in later (`placeholders.ts`).
 */
const REPLACED_SOURCES: Readonly<Record<string, string>> = {
  "src/embedding/load-client.ts": "export function loadClient() { return WALNUT_OWN_CLIENT; }",
  "src/embedding/worker/thread-code.ts": "export const THREAD_CODE = WALNUT_THREAD_CODE;",
  "src/backup/continuous/thread/thread-code.ts":
    "export const THREAD_CODE = WALNUT_BACKUP_THREAD_CODE;",
  "src/host/version.ts": `export const VERSION = ${JSON.stringify(version)};`,
  "src/base/platform/node/koffi-version.ts": `export const KOFFI_VERSION = ${JSON.stringify(koffiVersion)};`,
  "src/tools/explorer/page-directory.ts": 'export const PAGE_DIRECTORY = __dirname + "/page";',
};

/**
 * `ws` tries to load these native packages, and works without them. If their `require` stayed, the
 * bundler of each program that embeds Walnut would report them as missing.
 */
const LEFT_OUT_IMPORTS = ["bufferutil", "utf-8-validate"];

/** Walnut does not use prom-client's gateway, clusters, summaries and exemplars. */
const UNUSED_IMPORTS = [
  "./lib/pushgateway",
  "./lib/cluster",
  "./lib/summary",
  "@opentelemetry/api",
];

export function substitutesPlugin(omittedTrick: Trick | undefined): Plugin {
  const unusedImports = omittedTrick === "unused" ? [] : UNUSED_IMPORTS;
  /** The ID of the module that stands in for each import. */
  const substituteIds = new Map([
    ...LEFT_OUT_IMPORTS.map((name) => [name, `left-out:${name}`] as const),
    ...unusedImports.map((name) => [name, `unused:${name}`] as const),
  ]);
  return {
    name: "substitutes",
    resolveId: (specifier) => substituteIds.get(specifier),
    load: loadModule,
    buildEnd(error) {
      if (error !== undefined) return;
      const patterns = [...Object.keys(REPLACED_SOURCES), ...substituteIds.values()];
      rejectUnmatched(patterns, [...this.getModuleIds()].map(moduleName));
    },
  };
}

/** Returns the code of a module, or undefined to let the bundler read its file. */
function loadModule(id: string): string | undefined {
  if (id.startsWith("unused:")) return "module.exports = {};";
  if (id.startsWith("left-out:")) {
    return 'module.exports = {}; throw new Error("left out of the bundle");';
  }
  const name = moduleName(id);
  if (!name.startsWith("src/")) return undefined;
  return REPLACED_SOURCES[name] ?? readSource(id);
}

/** Reads one of Walnut's modules. Its lines stay where they are, for `positions.json`. */
function readSource(path: string): string {
  return readFileSync(path, "utf8").replace(/^#!.*/, "").replaceAll("import.meta.url", OWN_PATH);
}
