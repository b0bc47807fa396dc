/**
 * The real programs of etcd 3.5, 3.6 and 3.7 for `npm run test:peers -- DIR`, and Walnut as each
 * version.
 */
import { join } from "node:path";
import { type EtcdVersion, SERVERS } from "../../../src/base/versions/server.ts";
import { reference, walnut, type EtcdRelease, type ServerBinary } from "../../support/binaries.ts";

/** 3.5 is Debian's. @throws when the test was not started by `npm run test:peers` */
export function realEtcd(version: EtcdVersion): EtcdRelease {
  if (version === "3.5") return reference();
  const folder = process.env["WALNUT_PEERS_DIR"];
  if (folder === undefined) {
    throw new Error("this test needs etcd 3.6 and 3.7: run `npm run test:peers -- DIR`");
  }
  const program = (name: string): string => join(folder, version, name);
  const { release } = SERVERS[version];
  return {
    name: `etcd-${release}`,
    family: "etcd",
    version: release,
    command: [program("etcd")],
    etcdctl: program("etcdctl"),
    etcdutl: program("etcdutl"),
  };
}

/** @param version undefined for that of the cluster */
export function walnutAs(version: EtcdVersion | undefined): ServerBinary {
  const { command } = walnut();
  return {
    name: version === undefined ? "walnut" : `walnut-${version}`,
    family: "walnut",
    command: ["env", `WALNUT_EMULATE=${version ?? ""}`, ...command],
  };
}
