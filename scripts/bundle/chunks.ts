/**
 * Runs the bundler, which turns the TypeScript sources and their packages into CommonJS files.
 *
 * The bundler puts modules into one chunk if the same entry points and `import()` calls need them.
 * So a command loads only the code that it may run.
 */
import { join } from "node:path";
import { type OutputChunk, rolldown } from "rolldown";
import { ROOT } from "../project/manifest.ts";
import { AWS_SDK_MODULE, awsSdkPlugin } from "./aws-sdk-plugin.ts";
import { entryPoints } from "./entry-points.ts";
import { isInGroup, type ModuleGroup, moduleName, rejectUnmatched } from "./module-patterns.ts";
import { substitutesPlugin } from "./substitutes-plugin.ts";
import type { Trick } from "./tricks.ts";

const LAUNCHER = join(ROOT, "src/main/launcher/launcher.ts");

/** The inputs besides the package's entry points, by the name of their file without `.cjs`. */
const INTERNAL_INPUTS = {
  walnut: LAUNCHER,
  main: join(ROOT, "src/main/main.ts"),
  // The package reaches these three through placeholders (`placeholders.ts`), not through imports.
  "own-client": join(ROOT, "src/embedding/own-client.ts"),
  "member-thread": join(ROOT, "src/embedding/worker/main.ts"),
  "backup-thread": join(ROOT, "src/backup/continuous/thread/main.ts"),
};

/** Modules that must be in a chunk of their own. Each pattern must match a module. */
const GROUPS: readonly (ModuleGroup & { readonly name: string })[] = [
  // Node finds the exports of an entry point by scanning its text. If a CommonJS package were in
  // that file, its exports would look like Walnut's.
  { name: "ws", modules: ["node_modules/ws/**"] },
  { name: "prom-client", modules: ["node_modules/prom-client/**"] },
  { name: "aws-sdk", modules: [AWS_SDK_MODULE] },
  // The launcher needs these before its loader runs.
  {
    name: "system",
    modules: ["libc", "own-files", "runtime"].map((name) => `src/base/platform/node/${name}.ts`),
  },
  // In the host's chunk, this module would make a cycle with autopilot's chunk. The bundlers of
  // programs that embed Walnut would report that cycle.
  { name: "stop-serving", modules: ["src/host/stop-serving.ts"] },
  // This one would make such a cycle with the code for tokens, which the server loads later.
  { name: "credentials-errors", modules: ["src/server/credentials/errors.ts"] },
];

export interface Bundle {
  readonly chunks: readonly OutputChunk[];
  /** The paths of all modules whose code is in the chunks. */
  readonly modulePaths: readonly string[];
}

/** Bundles in memory. The paths in the chunks' source maps are relative to `directory`. */
export async function bundleChunks(
  directory: string,
  omittedTrick: Trick | undefined,
): Promise<Bundle> {
  const awsModulePaths: string[] = [];
  const publicInputs = Object.fromEntries(entryPoints().map(({ file, source }) => [file, source]));
  await using build = await rolldown({
    input: { ...INTERNAL_INPUTS, ...publicInputs },
    cwd: ROOT,
    platform: "node",
    plugins: [awsSdkPlugin(awsModulePaths), substitutesPlugin(omittedTrick)],
  });
  const { output } = await build.generate({
    dir: directory,
    format: "cjs",
    strict: true,
    sourcemap: true,
    sourcemapExcludeSources: true,
    entryFileNames: "[name].cjs",
    chunkFileNames: "chunk-[name].cjs",
    // The files load faster without doc comments. Editors read those from the declarations.
    comments: { jsdoc: false, annotation: true, legal: true },
    // Modules that the launcher has loaded cannot call `import()`.
    dynamicImportInCjs: false,
    codeSplitting: {
      groups: GROUPS.map((group) => ({
        name: group.name,
        test: (path) => isInGroup(group, moduleName(path)),
      })),
    },
    // No other first line works with the launchers that package managers make for Windows.
    banner: ({ facadeModuleId }) => (facadeModuleId === LAUNCHER ? "#!/usr/bin/env node" : ""),
  });

  const chunks = output.filter((file) => file.type === "chunk");
  const modulePaths = chunks.flatMap(({ moduleIds }) => moduleIds);
  const groupPatterns = GROUPS.flatMap(({ modules }) => modules);
  rejectUnmatched(groupPatterns, modulePaths.map(moduleName));
  return { chunks, modulePaths: [...modulePaths, ...awsModulePaths] };
}
