/** `--emulate` for the commands without the global flags, so that a script can pass it to every command. */
import { Option } from "commander";
import { ETCD_VERSIONS } from "../../base/versions/index.js";
import { EMULATE_FLAG } from "./command-version.js";

/** Not in the help, since the output of these commands is the same in all versions. */
export function emulateOption(): Option {
  return new Option(`${EMULATE_FLAG} <version>`).choices(ETCD_VERSIONS).hideHelp();
}
