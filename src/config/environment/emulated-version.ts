/**
 * Reads the setting `--emulate`, which selects the version of etcd that a server or a command
 * behaves like, and formats the version numbers that they print.
 */
import { DEFAULT_COMMAND_VERSION } from "../../base/versions/commands.ts";
import {
  ETCD_VERSIONS,
  type EtcdVersion,
  isEtcdVersion,
  NEW_CLUSTER_VERSION,
  SERVERS,
} from "../../base/versions/server.ts";
import { VERSION } from "../../host/version.ts";
import { cleanEnvironment, type Environment } from "./environment.ts";
import { clientName } from "./program-name.ts";
import { ArgumentError } from "./argument-error.ts";

const EMULATE_FLAG = "--emulate";

/**
 * The variable that takes the place of the flag. Its name does not begin with `ETCD_`, so it can
 * stay in an environment that real etcd and etcdctl read, and it also applies with
 * `--config-file`.
 */
const EMULATE_VARIABLE = "WALNUT_EMULATE";

/**
 * Returns the version that the flag selects, or else the variable. Returns undefined if both are
 * unset or empty.
 *
 * @throws ArgumentError `FLAG_INVALID` for an unknown version
 */
export function emulatedVersion(
  flag: string | undefined,
  env: Environment = cleanEnvironment(),
): EtcdVersion | undefined {
  const text = flag || env[EMULATE_VARIABLE];
  if (!text) return undefined;
  if (isEtcdVersion(text)) return text;

  const setting = flag ? EMULATE_FLAG : EMULATE_VARIABLE;
  throw new ArgumentError(
    "FLAG_INVALID",
    `${setting}: "${text}" is not one of ${ETCD_VERSIONS.join(", ")}`,
  );
}

/**
 * Returns the version of etcdctl and etcdutl that a command behaves like.
 *
 * @throws ArgumentError `FLAG_INVALID` for an unknown version
 */
export function commandVersion(flag: string | undefined, env: Environment): EtcdVersion {
  return emulatedVersion(flag, env) ?? DEFAULT_COMMAND_VERSION;
}

/** Returns the value of the last `--emulate` in a command line that has not been parsed. */
export function emulateFlagIn(args: readonly string[]): string | undefined {
  const prefix = `${EMULATE_FLAG}=`;
  const position = args.findLastIndex((word) => word === EMULATE_FLAG || word.startsWith(prefix));
  if (position < 0) return undefined;
  const word = args[position]!;
  return word === EMULATE_FLAG ? args[position + 1] : word.slice(prefix.length);
}

/** Returns the output of `walnut version`: etcdctl's two lines, and then Walnut's own version. */
export function clientVersions(version: EtcdVersion): string {
  return (
    `${clientName()} version: ${SERVERS[version].release}\n` +
    `API version: ${version}\n` +
    `walnut version: ${VERSION}\n`
  );
}

/**
 * Returns the output of `walnut --version`. If no version is selected, it shows the version of etcd
 * that a new cluster would emulate.
 *
 * @param flag the value of `--emulate`
 */
export function serverVersions(flag: string | undefined): string {
  const selectedVersion = emulatedVersion(flag ?? cleanEnvironment()["ETCD_EMULATE"]);
  const { release } = SERVERS[selectedVersion ?? NEW_CLUSTER_VERSION];
  return `etcd Version: ${release}\nWalnut Version: ${VERSION}\nNode Version: ${process.version}\n`;
}
