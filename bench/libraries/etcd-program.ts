/**
 * Builds `etcd/main.go` with the Go compiler and the packages that
 * `scripts/install/etcd-packages.sh` has unpacked.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { PROJECT } from "../../packaging/release.ts";

/**
 * Returns the path of the program. It is built in `packagesFolder`, which also keeps the compiler's
 * cache.
 */
export function buildEtcdProgram(packagesFolder: string): string {
  if (!existsSync(join(packagesFolder, ".complete"))) {
    throw new Error(
      `${packagesFolder} does not have etcd's packages: run scripts/install/etcd-packages.sh`,
    );
  }
  // Debian's directories lack the `v3` of etcd's import paths. Go accepts that only for a module
  // that is itself in the GOPATH.
  const workspace = join(packagesFolder, "workspace");
  const source = join(workspace, "src/walnut-bench");
  cpSync(join(PROJECT, "bench/libraries/etcd"), source, { recursive: true });

  const program = join(workspace, "etcd-jobs");
  const env = {
    ...process.env,
    GO111MODULE: "off",
    CGO_ENABLED: "0",
    GOPATH: [workspace, join(packagesFolder, "usr/share/gocode")].join(delimiter),
    GOCACHE: join(workspace, "cache"),
  };
  execFileSync(join(packagesFolder, "usr/bin/go"), ["build", "-o", program, "walnut-bench"], {
    env,
    stdio: "inherit",
  });
  return program;
}
