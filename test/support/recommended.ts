/**
 * The set-up that the manual recommends: members from `walnut init` with mutual TLS,
 * authentication, autopilot and an encrypted backup.
 */
import { mkdirSync } from "node:fs";
import type { ServerBinary } from "./binaries.ts";
import { NAMES, type SecureSite } from "./secure-site.ts";

/**
 * Starts the members, and adds the user `shop` for the keys below `/shop/`. If `server` is real
 * etcd, the site's Walnut creates the cluster, and etcd then takes over its data, certificates and
 * users.
 */
export async function startRecommended(
  site: SecureSite,
  server: ServerBinary,
  names: readonly string[] = NAMES,
): Promise<void> {
  const isEtcd = server.family === "etcd";
  const onAll = (work: (name: string) => Promise<unknown>): Promise<unknown> =>
    Promise.all(names.map(work));
  mkdirSync(site.path("backup"));
  await site.init(
    `--backup-url file://${site.path("backup")}${isEtcd ? " --emulate 3.5" : ""}`,
    names,
  );
  await onAll((name) =>
    isEtcd
      ? site.start(name)
      : site.launch(name, [
          ...server.command,
          `--name=${name}`,
          "--data-dir=data",
          "--cluster-dir=prod",
        ]),
  );
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/");
  if (!isEtcd) return;
  await onAll((name) =>
    site.must(`walnut certificate ${name} --etcd-member --cluster-dir prod -o ${name}/etcd`),
  );
  await onAll((name) => site.stop(name));
  const withVariables = ["sh", "-ac", '. etcd/etcd.env; exec "$@"', "sh"];
  await onAll((name) =>
    site.launch(name, [...withVariables, ...server.command, "--data-dir=data"]),
  );
}
