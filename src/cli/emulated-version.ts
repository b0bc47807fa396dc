/** The setting `--emulate`, for the server and for the commands. */
import { ETCD_VERSIONS, isEtcdVersion, type EtcdVersion } from "../base/versions/index.js";
import { cleanEnvironment, type Environment } from "./environment.js";
import { ArgumentError } from "./server/arguments.js";

/** Not an `ETCD_*` variable, so it can stay in an environment that real etcd and `etcdctl` read, and it also applies with `--config-file`. */
const EMULATE_VARIABLE = "WALNUT_EMULATE";

/**
 * The version given by the flag, or else by the variable; undefined if neither is set.
 *
 * @throws ArgumentError `FLAG_INVALID`
 */
export function emulatedVersion(
  flag: string | undefined,
  env: Environment = cleanEnvironment(),
): EtcdVersion | undefined {
  const [place, text] = flag ? ["--emulate", flag] : [EMULATE_VARIABLE, env[EMULATE_VARIABLE]];
  if (!text) return undefined;
  if (isEtcdVersion(text)) return text;
  throw new ArgumentError("FLAG_INVALID", `${place}: "${text}" is not one of ${ETCD_VERSIONS.join(", ")}`);
}
