/**
 * Makes the container image, in the OCI image layout: one layer with the system's libraries, one with Walnut.
 *
 * Its paths and settings are those of etcd's image. That has a default command and no entry point, so a command line names `etcd` itself.
 */
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { installExecutable } from "../executable/build.js";
import { licenses } from "../licenses.js";
import { type Build, IMAGE_NAME, LICENSE, PACKAGES, VERSION } from "../release.js";
import { gzip, hashOf, Tree } from "../tree.js";
import { addSystemLibraries } from "./system-libraries.js";

const MEDIA = "application/vnd.oci.image";
const PLATFORM = { architecture: "amd64", os: "linux" };
/** Any user may create files, and only their owner may remove them. */
const SHARED_MODE = 0o1777;

/** The reference to a blob. */
export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

/** How a container starts. */
export const CONTAINER = {
  Cmd: ["/usr/local/bin/etcd"],
  Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
  WorkingDir: "/var/lib/etcd",
  ExposedPorts: { "2379/tcp": {}, "2380/tcp": {} },
  Labels: {
    "org.opencontainers.image.title": "walnut",
    "org.opencontainers.image.version": VERSION,
    "org.opencontainers.image.licenses": LICENSE,
  },
};

/** The path of a blob in the layout. */
export const blobName = ({ digest }: Descriptor): string => `blobs/${digest.replace(":", "/")}`;

/** Writes `PACKAGES.imageFolder` and `PACKAGES.image`. */
export function buildImage({ scratch, epoch }: Build): void {
  const layout = new Tree(PACKAGES.imageFolder);
  const addBlob = (type: string, path: string): Descriptor => {
    const blob = { mediaType: `${MEDIA}.${type}`, digest: `sha256:${hashOf(path)}`, size: statSync(path).size };
    layout.copy(blobName(blob), path);
    return blob;
  };
  const addJson = (type: string, value: object): Descriptor => {
    const path = join(scratch, type);
    writeFileSync(path, JSON.stringify(value));
    return addBlob(type, path);
  };
  const layers = [addSystem, addWalnut].map((fill, i) => {
    const tree = new Tree(join(scratch, `layer-${i}`));
    const archive = `${tree.root}.tar`;
    fill(tree);
    tree.archive(archive, epoch);
    return { id: `sha256:${hashOf(archive)}`, blob: addBlob("layer.v1.tar+gzip", gzip(archive)) };
  });
  const blobs = layers.map(({ blob }) => blob);
  const config = addJson("config.v1+json", {
    created: new Date(epoch * 1000).toISOString(),
    ...PLATFORM,
    config: CONTAINER,
    rootfs: { type: "layers", diff_ids: layers.map(({ id }) => id) },
  });
  const manifest = addJson("manifest.v1+json", {
    schemaVersion: 2,
    mediaType: `${MEDIA}.manifest.v1+json`,
    config,
    layers: blobs,
  });
  const annotations = { "io.containerd.image.name": IMAGE_NAME, "org.opencontainers.image.ref.name": IMAGE_NAME };
  const manifests = [{ ...manifest, platform: PLATFORM, annotations }];
  layout.write("index.json", JSON.stringify({ schemaVersion: 2, mediaType: `${MEDIA}.index.v1+json`, manifests }));
  layout.write("oci-layout", JSON.stringify({ imageLayoutVersion: "1.0.0" }));
  // What `docker load` reads instead of the index.
  layout.write(
    "manifest.json",
    JSON.stringify([{ Config: blobName(config), RepoTags: [IMAGE_NAME], Layers: blobs.map(blobName) }]),
  );
  layout.archive(PACKAGES.image, epoch);
}

function addSystem(tree: Tree): void {
  addSystemLibraries(tree);
  tree.write("etc/passwd", "root:x:0:0::/:/sbin/nologin\nnobody:x:65534:65534::/:/sbin/nologin\n");
  tree.write("etc/group", "root:x:0:\nnogroup:x:65534:\n");
  tree.write("etc/nsswitch.conf", "hosts: files dns\n");
  for (const name of ["tmp", "var/etcd", CONTAINER.WorkingDir]) tree.folder(name, SHARED_MODE);
}

function addWalnut(tree: Tree): void {
  installExecutable(tree, "usr/local/bin");
  for (const name of ["etcdctl", "etcdutl"]) tree.link(`usr/local/bin/${name}`, "walnut");
  tree.write("usr/share/doc/walnut/LICENSES.txt", licenses());
}
