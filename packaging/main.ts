/**
 * `npm run package`: makes the npm tarball, the executable, the .deb and the image in
 * `dist/release`, from the built bundle (docs/start/install.md). `--arm64` makes them for that
 * processor, too. It uses no network. Nothing in a package depends on the time, the user or the
 * folder of the build.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { buildDebianPackage } from "./debian/build.ts";
import { buildExecutable, packExecutable } from "./executable/build.ts";
import { buildImage } from "./image/build.ts";
import { buildNpmTarball } from "./npm-tarball.ts";
import {
  ARM64,
  type Build,
  manifestIn,
  NODE,
  PACKAGES,
  packagesOf,
  PROJECT,
  RELEASE,
  type Target,
  X64,
} from "./release.ts";
import { PackagingError, tool } from "./tool.ts";
import { hashOf } from "./tree.ts";

async function buildAll(build: Build, targets: readonly Target[]): Promise<void> {
  rmSync(RELEASE, { recursive: true, force: true });
  mkdirSync(RELEASE);
  buildNpmTarball(build);
  for (const target of targets) {
    console.error(`building for ${target.arch}`);
    const own = { ...build, scratch: join(build.scratch, target.arch) };
    await buildExecutable(own, target);
    packExecutable(own, target);
    buildDebianPackage(own, target);
  }
  buildImage(build, targets);
  const paths = [PACKAGES, ...targets.map(packagesOf)].flatMap((packages) =>
    Object.values(packages),
  );
  const files = [...new Set(paths)].filter((path) => statSync(path).isFile());
  writeFileSync(
    join(RELEASE, "SHA256SUMS"),
    files.map((path) => `${hashOf(path)}  ${basename(path)}\n`).join(""),
  );
  for (const path of files) {
    console.log(
      `${(statSync(path).size / 1e6).toFixed(1).padStart(6)} MB  ${relative(PROJECT, path)}`,
    );
  }
}

function checkMachine(): void {
  if (process.platform !== "linux" || process.arch !== "x64") {
    throw new PackagingError(
      `the packages are built on Linux x64, not ${process.platform} ${process.arch}; 'npm pack' makes the npm tarball anywhere`,
    );
  }
  if (!existsSync(NODE)) {
    throw new PackagingError(`${relative(PROJECT, NODE)} is missing: run 'npm ci'`);
  }
}

function targetsOf(args: readonly string[]): Target[] {
  const unknown = args.find((arg) => arg !== "--arm64");
  if (unknown !== undefined) {
    throw new PackagingError(`unknown argument "${unknown}": the only one is --arm64`);
  }
  if (args.length === 0) return [X64];
  const versionOf = ({ nodePackage }: Target): string | undefined =>
    existsSync(nodePackage) ? manifestIn(nodePackage).version : undefined;
  if (
    versionOf(ARM64) !== versionOf(X64) ||
    !existsSync(join(ARM64.system, "var/lib/dpkg/status"))
  ) {
    throw new PackagingError(
      "the inputs for arm64 are missing or outdated: run 'scripts/install-arm64.sh'",
    );
  }
  return [X64, ARM64];
}

/** `SOURCE_DATE_EPOCH`, or the time of the last commit. */
function sourceEpoch(): number {
  const given = process.env["SOURCE_DATE_EPOCH"];
  if (given === undefined && existsSync(join(PROJECT, ".git"))) {
    return Number(
      tool("git", ["log", "-1", "--no-show-signature", "--format=%ct"], { cwd: PROJECT }),
    );
  }
  if (given !== undefined && /^\d+$/.test(given)) return Number(given);
  const found = given === undefined ? "this is no git checkout" : `found "${given}"`;
  throw new PackagingError(
    `set SOURCE_DATE_EPOCH to the time of the sources, in seconds since 1970: ${found}`,
  );
}

process.umask(0o022);
const scratch = mkdtempSync(join(tmpdir(), "walnut-package-"));
try {
  checkMachine();
  await buildAll({ scratch, epoch: sourceEpoch() }, targetsOf(process.argv.slice(2)));
} catch (error) {
  if (!(error instanceof PackagingError)) throw error;
  console.error(`package: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
