/** What `walnut version` and `walnut --version` print. */
import { VERSION } from "../host/version.js";
import { NEW_CLUSTER_VERSION, SERVERS, type EtcdVersion } from "../base/versions/index.js";
import { emulatedVersion } from "./emulated-version.js";
import { cleanEnvironment } from "./environment.js";

/** For `version`: etcdctl's two lines, then this command's own. */
export function clientVersions(version: EtcdVersion): string {
  return `etcdctl version: ${SERVERS[version].release}\nAPI version: ${version}\nwalnut version: ${VERSION}\n`;
}

/** For `--version`. Without a setting it is the version of a new cluster. @param flag the value of `--emulate` */
export function serverVersions(flag: string | undefined): string {
  const { release } = SERVERS[emulatedVersion(flag ?? cleanEnvironment()["ETCD_EMULATE"]) ?? NEW_CLUSTER_VERSION];
  return `etcd Version: ${release}\nWalnut Version: ${VERSION}\nNode Version: ${process.version}\n`;
}
