/** Finds the test files, and decides which command runs each of them. */
import { globSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import { Architecture } from "../project/architecture.ts";
import type { Needs } from "./programs.ts";
import type { JobLimits } from "./queue.ts";

export type SuiteName = "peers" | "cluster" | "compat" | "core" | "long" | "basic";

export interface Suite {
  readonly command: string;
  readonly about: string;
  /**
   * More processes run than there are cores, because tests often wait. Few run where members need
   * their quorum in time.
   */
  readonly jobs: JobLimits;
  readonly needs: Needs;
}

export interface TestFile {
  /** The path from the project's root. */
  readonly path: string;
  readonly bytes: number;
  readonly suite: SuiteName;
  /**
   * Files with the same `module` share a process, because loading and optimizing the code costs
   * more than most unit tests. Undefined for a file that gets a process of its own.
   */
  readonly module: string | undefined;
}

const DIRECTORIES = ["src", "sim", "test", "bench", "packaging"];

/**
 * `NAME.SUITE.test.ts` belongs to that suite, and a file without such a tag to `basic`. So does
 * `NAME.alone.test.ts`, which measures or changes its process as a whole, and gets one of its own.
 */
const TAG = /\.([a-z]+)(?=\.test\.ts$)/;

/** `.ci/run` runs `basic`, `long` and `core`. `.ci/run release` adds `compat` and `cluster`. */
export const SUITES: Readonly<Record<SuiteName, Suite>> = {
  peers: {
    command: "npm run test:peers -- DIR",
    about: "with real etcd 3.6 and 3.7",
    jobs: [2, 2],
    needs: { etcd: ["trixie", "sid"] },
  },
  cluster: {
    command: "npm run test:cluster",
    about: "clusters of processes, with real etcd",
    jobs: [2, 3],
    needs: {
      etcd: ["trixie", "sid", "bookworm"],
      packages: [
        "curl",
        "easy-rsa",
        "faketime",
        "golang-cfssl",
        "iproute2",
        "nftables",
        "openssl",
        "strace",
      ],
    },
  },
  compat: {
    command: "npm run test:only -- --suite compat",
    about: "all others that need real etcd, npm or another program",
    jobs: [3, 5],
    needs: {
      etcd: ["trixie", "sid", "bookworm"],
      seaweedfs: true,
      packages: [
        "age",
        "bsdutils",
        "curl",
        "haproxy",
        "iproute2",
        "nghttp2-client",
        "nginx",
        "openssl",
        "patroni",
        "postgresql",
        "python3-etcd3",
        "python3-etcd3gw",
        "python3-grpcio",
        "strace",
        "tmux",
        "util-linux",
        "xz-utils",
      ],
    },
  },
  core: {
    command: "npm run test:only -- --suite core",
    about: "one test with real programs for each kind of fault",
    jobs: [2, 3],
    needs: {
      etcd: ["trixie", "sid", "bookworm"],
      seaweedfs: true,
      packages: [
        "age",
        "bsdutils",
        "curl",
        "faketime",
        "iproute2",
        "nftables",
        "openssl",
        "strace",
        "util-linux",
        "xz-utils",
      ],
    },
  },
  long: {
    command: "npm run test:only -- --suite long",
    about: "the slower tests that need only Node",
    jobs: [3, 5],
    needs: {},
  },
  basic: {
    command: "npm test",
    about: "the quick tests that need only Node",
    jobs: [3, 5],
    needs: {},
  },
};

export function isSuiteName(name: string): name is SuiteName {
  return Object.hasOwn(SUITES, name);
}

/** @param root the project's directory */
export function findTestFiles(root: string): TestFile[] {
  const architecture = Architecture.read(root);
  const paths = globSync(`{${DIRECTORIES.join(",")}}/**/*.test.ts`, { cwd: root });
  const portablePaths = paths.map((path) => path.replaceAll(sep, "/")).sort();
  return portablePaths.map((path) => {
    const tag = TAG.exec(path)?.[1];
    const suite = suiteOf(path, tag);
    const isLongUnitTest = suite === "long" && path.startsWith("src/");
    const sharesProcess = isLongUnitTest || (suite === "basic" && tag !== "alone");
    const module = sharesProcess ? moduleOf(architecture, path) : undefined;
    return { path, bytes: statSync(join(root, path)).size, suite, module };
  });
}

function suiteOf(path: string, tag: string | undefined): SuiteName {
  if (tag === undefined || tag === "alone") return "basic";
  const names = Object.keys(SUITES);
  if (isSuiteName(tag)) return tag;
  throw new Error(`${path}: replace '${tag}' in its name with one of alone, ${names.join(", ")}`);
}

/** Returns the directory of the module that a unit test belongs to. */
function moduleOf(architecture: Architecture, path: string): string | undefined {
  if (path.startsWith("sim/")) return "sim/";
  const module = architecture.moduleOf(path);
  return module === undefined ? undefined : `src/${module.name}/`;
}

/** Whether the path contains the filter. The name of a source file stands for its test. */
export function matchesFilter(path: string, filter: string): boolean {
  const part = filter.replace(/(?:\.test)?\.ts$/, ".test.ts");
  return path.includes(part) || path.replace(TAG, "").includes(part);
}
