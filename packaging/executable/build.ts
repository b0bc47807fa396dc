/**
 * Makes the executable: Node with the bundle inside, as a single executable application
 * (docs/decisions/packaging.md).
 */
import { chmodSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { rolldown } from "rolldown";
import { KOFFI_VERSION } from "../../src/base/platform/node/koffi-version.ts";
import { NATIVE_DIRECTORY } from "../../src/base/platform/node/library-directories.ts";
import { NODE_FLAGS, ROLES } from "../../src/cli/process/role.ts";
import { THREAD_FILES } from "../../src/main/launcher/thread-files.ts";
import { licenses } from "../licenses.ts";
import { installMonitoring } from "../monitoring.ts";
import {
  type Build,
  BUNDLE,
  manifestIn,
  NODE,
  nodeOf,
  packagesOf,
  PROJECT,
  type Target,
} from "../release.ts";
import { sbom, SBOM_FILE } from "../sbom.ts";
import { PackagingError, tool } from "../tool.ts";
import { gzip, PROGRAM_MODE, Tree } from "../tree.ts";
import { NATIVE_INDEX, nativePackages, THREAD_PRELUDE } from "./assets.ts";

/**
 * Without it V8's compiled code differs from run to run. It does not count as another flag when the
 * code is loaded.
 */
const FIXED_SEED = "--random-seed=1";

/**
 * SIGUSR1 would open the debugger before Walnut can ignore it, and an `OPENSSL_CONF` for another
 * OpenSSL would prevent the start.
 */
const SEALING_FLAGS = ["--disable-sigusr1", "--openssl-config=/dev/null"];

/**
 * The launcher of the npm package, and the large text of a worker thread, which only programs
 * start.
 */
const LEFT_OUT = ["walnut.cjs", "chunk-worker-member.cjs"];

/** Writes the target's executable. */
export async function buildExecutable({ scratch }: Build, target: Target): Promise<void> {
  const { executable } = packagesOf(target);
  const assets = new Tree(join(scratch, "assets"));
  const flags = NODE_FLAGS.server; // an executable has one set of flags, so commands get them too
  const code = readdirSync(BUNDLE).filter(
    (file) => file.endsWith(".cjs") && !LEFT_OUT.includes(file),
  );
  const page = readdirSync(join(BUNDLE, "page")).map((file) => `page/${file}`);
  for (const file of [...code, ...page, "positions.json"]) assets.copy(file, join(BUNDLE, file));
  // Here the backup's thread reads the files themselves (`scripts/bundle/thread-loader.ts`).
  assets.write(THREAD_FILES, "module.exports = {};\n");
  const libraries = nativeLibraries(target);
  for (const { file, source } of libraries) assets.copy(file, source);
  assets.write(
    NATIVE_INDEX,
    JSON.stringify(Object.fromEntries(libraries.map(({ name, file }) => [name, file]))),
  );
  // V8 accepts only compiled code from a Node of its own architecture.
  const [program, ...before] = [...target.emulator, nodeOf(target)];
  for (const role of ROLES) {
    tool(program, [
      ...before,
      ...flags,
      FIXED_SEED,
      join(import.meta.dirname, "compile.ts"),
      role,
      assets.root,
      ...code.sort(),
    ]);
  }

  // Before the application is added: strip would damage the result.
  const stripped = join(scratch, `node-${target.arch}`);
  tool(target.strip, ["--remove-section=.comment", "-o", stripped, nodeOf(target)]);
  await addApplication(stripped, executable, assets, flags);
  chmodSync(executable, PROGRAM_MODE);
}

/** Writes the target's archive: the executable as `walnut`, and its licenses. */
export function packExecutable({ scratch, epoch }: Build, target: Target): void {
  const tree = new Tree(join(scratch, "packed"));
  tree.copy("walnut", packagesOf(target).executable, PROGRAM_MODE);
  tree.write("LICENSES.txt", licenses(target));
  tree.copy("NOTICE", join(PROJECT, "NOTICE"));
  tree.write(SBOM_FILE, sbom(target));
  installMonitoring(tree, "monitoring");
  const archive = packagesOf(target).packedExecutable.replace(/\.gz$/, "");
  tree.archive(archive, epoch);
  gzip(archive);
}

/**
 * Adds the executable to the files of a system, as `walnut` in the folder `bin`, with its native
 * libraries.
 */
export function installExecutable(tree: Tree, bin: string, target: Target): void {
  tree.copy(`${bin}/walnut`, packagesOf(target).executable, PROGRAM_MODE);
  for (const name of ["etcd", "etcdutl"]) tree.link(`${bin}/${name}`, "walnut");
  for (const { file, source } of nativeLibraries(target)) {
    tree.copy(`${NATIVE_DIRECTORY}/${file}`, source);
  }
}

function nativeLibraries({
  arch,
  modules,
}: Target): { readonly name: string; readonly file: string; readonly source: string }[] {
  return nativePackages(arch).map(({ name, project, file }) => {
    const folder = join(modules, name);
    if (!existsSync(folder)) {
      throw new PackagingError(`${name} is missing: run 'npm ci', with optional dependencies`);
    }
    return {
      name,
      file: `${project}-${manifestIn(folder).version}.node`,
      source: join(folder, file),
    };
  });
}

/**
 * Writes `node` with the launcher and the assets to `output`. Their paths are relative, because
 * Node stores them.
 */
async function addApplication(
  node: string,
  output: string,
  assets: Tree,
  execArgv: readonly string[],
): Promise<void> {
  assets.write(THREAD_PRELUDE, await scriptOf("thread-prelude.ts"));
  const names = assets.files();
  assets.write("launcher.cjs", await scriptOf("launcher.ts"));
  const settings = {
    main: "launcher.cjs",
    executable: node,
    output,
    disableExperimentalSEAWarning: true,
    execArgv: [...execArgv, ...SEALING_FLAGS],
    execArgvExtension: "none", // NODE_OPTIONS is meant for applications
    assets: Object.fromEntries(names.map((name) => [name, name])),
  };
  assets.write("settings.json", JSON.stringify(settings));
  tool(NODE, ["--build-sea", "settings.json"], { cwd: assets.root });
}

/** A module of this folder with all that it imports. */
async function scriptOf(module: string): Promise<string> {
  const withoutManifest = {
    name: "without-manifest", // the executable has no package.json to read
    load: (path: string) =>
      path.endsWith("/koffi-version.ts")
        ? `export const KOFFI_VERSION = ${JSON.stringify(KOFFI_VERSION)};`
        : null,
  };
  const input = join(import.meta.dirname, module);
  const bundle = await rolldown({
    input,
    platform: "node",
    cwd: PROJECT,
    plugins: [withoutManifest],
  });
  const { output } = await bundle.generate({ format: "cjs", strict: true, comments: false });
  return output[0].code;
}
