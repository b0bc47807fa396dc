/** What `walnut version` and `walnut --version` print. */
import { VERSION } from "../embed/version.js";
import { SERVED_VERSION } from "../server/contract.js";
import { NEW_CLUSTER_VERSION, SERVERS } from "../versions/index.js";
import { emulatedVersion } from "./emulated-version.js";

/** For `version`: etcdctl's two lines, then this command's own. */
export function clientVersions(): string {
  const api = SERVED_VERSION.split(".").slice(0, 2).join(".");
  return `etcdctl version: ${SERVED_VERSION}\nAPI version: ${api}\nwalnut version: ${VERSION}\n`;
}

/** For `--version`. Without a setting it is the version of a new cluster. @param flag the value of `--emulate` */
export function serverVersions(flag: string | undefined): string {
  const { release } = SERVERS[emulatedVersion(flag ?? process.env["ETCD_EMULATE"]) ?? NEW_CLUSTER_VERSION];
  return `etcd Version: ${release}\nWalnut Version: ${VERSION}\nNode Version: ${process.version}\n`;
}
