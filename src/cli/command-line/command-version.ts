/** Which version of `etcdctl` and `etcdutl` a command acts as. */
import { DEFAULT_COMMAND_VERSION, type EtcdVersion } from "../../base/versions/index.js";
import { emulatedVersion } from "../emulated-version.js";

export const EMULATE_FLAG = "--emulate";

/** @throws ArgumentError for an unknown version */
export function commandVersion(
  flag: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): EtcdVersion {
  return emulatedVersion(flag, env) ?? DEFAULT_COMMAND_VERSION;
}

/** The value of `--emulate`, in a command line that is not parsed. */
export function emulateFlagIn(args: readonly string[]): string | undefined {
  const at = args.findLastIndex(isEmulateFlag);
  if (at < 0) return undefined;
  return args[at] === EMULATE_FLAG ? args[at + 1] : args[at]!.slice(EMULATE_FLAG.length + 1);
}

function isEmulateFlag(word: string): boolean {
  return word === EMULATE_FLAG || word.startsWith(`${EMULATE_FLAG}=`);
}
