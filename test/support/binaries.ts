/**
 * The servers that the tests run: the built Walnut, and real etcd as installed by
 * `scripts/install-etcd.sh`.
 *
 * `WALNUT_UNDER_TEST` selects the server under test: `walnut` (the default), or `etcd` /
 * `etcd-3.5.30` to check the tests themselves with real etcd on both sides. `WALNUT_ETCD_DIR` is
 * the folder of real etcd; default: `.cache/etcd`.
 *
 * Walnut runs as it ships: on the Node of the packages and without `--emulate`. A test that needs
 * the version of real etcd uses `asReference`.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { NODE_FLAGS } from "../../src/cli/process/role.ts";
import { testedNode } from "./runtime.ts";

/** The project's folder. */
export const PROJECT = join(import.meta.dirname, "../..");

/** A server that can be started. */
export interface ServerBinary {
  /** Name in reports: `walnut`, `etcd-3.5.16`. */
  readonly name: string;
  readonly family: "etcd" | "walnut";
  /** The command and its first arguments. etcd's flags follow. */
  readonly command: readonly string[];
  /** Variables with which the server is started. */
  readonly env?: Readonly<Record<string, string>>;
}

/** A release of real etcd with its tools. */
export interface EtcdRelease extends ServerBinary {
  readonly version: string;
  readonly etcdctl: string;
  readonly etcdutl: string;
}

/**
 * The releases used by tests, with the Debian suite that contains them. `newest` is 3.5.30, or
 * another 3.5 if Debian no longer has it.
 */
const SUITES = { "3.5.16": "trixie", newest: "sid" } as const;
export type EtcdName = keyof typeof SUITES;

const etcdFolder = process.env["WALNUT_ETCD_DIR"] ?? join(PROJECT, ".cache", "etcd");
const binFolder = (name: EtcdName): string => join(etcdFolder, SUITES[name], "usr", "bin");
const walnutMain = join(PROJECT, "dist", "package", "walnut.cjs");

/**
 * Why tests against real etcd cannot run here, for the `skip` option of a test; `false` if they
 * can. Where `CI` is set, nothing is skipped: the test runs and fails with this reason.
 */
export function skipReason(): string | false {
  const reason = missingEtcd() ?? missingWalnut();
  if (reason === undefined || (process.env["CI"] ?? "") !== "") return false;
  return reason;
}

function missingEtcd(): string | undefined {
  for (const name of Object.keys(SUITES) as EtcdName[]) {
    if (!existsSync(join(binFolder(name), "etcd"))) {
      return `real etcd is not installed: run 'scripts/install-etcd.sh' (looked for ${SUITES[name]} below ${etcdFolder})`;
    }
  }
  return undefined;
}

function missingWalnut(): string | undefined {
  if (underTestName() !== "walnut" || existsSync(walnutMain)) return undefined;
  return "Walnut is not built: run 'npm run build'";
}

const releases = new Map<EtcdName, EtcdRelease>();

/** Real etcd. @throws when it is not installed */
export function etcd(name: EtcdName): EtcdRelease {
  const known = releases.get(name);
  if (known !== undefined) return known;
  const reason = missingEtcd();
  if (reason !== undefined) throw new Error(reason);
  const tool = (file: string): string => join(binFolder(name), file);
  const { stdout } = spawnSync(tool("etcd"), ["--version"], { encoding: "utf8" });
  const version = /etcd Version: (\S+)/.exec(stdout)?.[1];
  if (version === undefined) {
    throw new Error(`${tool("etcd")} printed no version, but ${JSON.stringify(stdout)}`);
  }
  const release: EtcdRelease = {
    name: `etcd-${version}`,
    family: "etcd",
    version,
    command: [tool("etcd")],
    etcdctl: tool("etcdctl"),
    etcdutl: tool("etcdutl"),
  };
  releases.set(name, release);
  return release;
}

/**
 * The built Walnut, with the Node flags of a server and additional ones, whatever server is under
 * test.
 */
export function walnut(nodeFlags: readonly string[] = []): ServerBinary {
  if (!existsSync(walnutMain)) throw new Error("Walnut is not built: run 'npm run build'");
  return {
    name: "walnut",
    family: "walnut",
    command: [testedNode(), ...NODE_FLAGS.server, ...nodeFlags, walnutMain],
  };
}

/** Where the command is in a checkout, newest form first. */
const MAINS = ["dist/package/walnut.cjs", "dist/src/cli/main.js"];

/**
 * The Walnut that was built in another checkout of this repository, for example of an earlier
 * commit.
 */
function walnutIn(checkout: string): ServerBinary {
  const folder = resolve(checkout);
  const main = MAINS.map((path) => join(folder, path)).find((path) => existsSync(path));
  if (main === undefined) throw new Error(`no built Walnut in ${folder}: run 'npm ci' there`);
  return {
    name: basename(folder),
    family: "walnut",
    command: [testedNode(), ...flagsOf(main), main],
  };
}

/** Earlier commits have the flags in the first lines of the command. */
function flagsOf(main: string): readonly string[] {
  const text = readFileSync(main, "utf8");
  const flags = (
    /^\/\/.* exec node (.+) "\$0" "\$@"$/m.exec(text) ??
    /^#!\/usr\/bin\/env -S node (.+)$/m.exec(text)
  )?.[1];
  return flags?.split(" ") ?? NODE_FLAGS.server;
}

function underTestName(): string {
  return process.env["WALNUT_UNDER_TEST"] ?? "walnut";
}

/** The server under test. */
export function underTest(): ServerBinary {
  const name = underTestName();
  switch (name) {
    case "walnut":
      return walnut();
    case "etcd":
    case "etcd-3.5.16":
      return etcd("3.5.16");
    case "etcd-3.5.30":
      return etcd("newest");
    default:
      throw new Error(`WALNUT_UNDER_TEST must be 'walnut', 'etcd' or 'etcd-3.5.30', not '${name}'`);
  }
}

/** The server to compare with: the release whose behaviour Walnut implements. */
export function reference(): EtcdRelease {
  return etcd("newest");
}

/**
 * Walnut as the version of `reference()`, for what differs between versions. Real etcd is returned
 * as it is.
 */
export function asReference(binary: ServerBinary): ServerBinary {
  if (binary.family === "etcd") return binary;
  return {
    ...binary,
    env: { ...binary.env, WALNUT_EMULATE: reference().version.split(".").slice(0, 2).join(".") },
  };
}

/** Selects a server by its name on the command line; a name with a slash is a checkout. */
export function serverNamed(name: string): ServerBinary {
  switch (name) {
    case "under-test":
      return underTest();
    case "walnut":
      return walnut();
    case "3.5.16":
    case "etcd-3.5.16":
      return etcd("3.5.16");
    case "newest":
    case "3.5.30":
    case "etcd-3.5.30":
      return etcd("newest");
    default:
      if (name.includes("/")) return walnutIn(name);
      throw new Error(
        `no server '${name}': choose walnut, under-test, 3.5.16, 3.5.30 or the path of a checkout`,
      );
  }
}
