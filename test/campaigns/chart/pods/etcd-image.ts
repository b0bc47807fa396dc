/** An image of real etcd, made of the programs that `scripts/install-etcd.sh` has unpacked. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { CONTAINER } from "../../../../packaging/image/build.ts";
import { X64 } from "../../../../packaging/release.ts";
import { hashOf, Tree } from "../../../../packaging/tree.ts";
import { Root } from "../../../packaging/system/root.ts";
import { reference } from "../../../support/binaries.ts";

export const ETCD_IMAGE = "localhost/etcd:3.5";
/** Makes kubeadm choose the flags of 3.5. The patch version does not matter to it. */
export const ETCD_VERSION = "3.5.0";

/** @returns the path of a tarball in `folder`, in the format of `docker save` */
export function writeEtcdImage(folder: string): string {
  const root = new Root();
  root.addProgram(reference().command[0]!, "/usr/bin/etcd");
  root.addProgram(reference().etcdctl, "/usr/bin/etcdctl");
  const image = new Tree(join(folder, "etcd-image"));
  const layer = join(image.root, "layer.tar");
  new Tree(root.folder).archive(layer, 0);
  rmSync(root.folder, { recursive: true });
  const rootfs = { type: "layers", diff_ids: [`sha256:${hashOf(layer)}`] };
  const config = {
    architecture: X64.architecture,
    os: "linux",
    config: { Env: CONTAINER.Env },
    rootfs,
  };
  image.write("config.json", JSON.stringify(config));
  image.write(
    "manifest.json",
    JSON.stringify([{ Config: "config.json", RepoTags: [ETCD_IMAGE], Layers: ["layer.tar"] }]),
  );
  image.archive(`${image.root}.tar`, 0);
  return `${image.root}.tar`;
}
