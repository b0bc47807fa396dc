/** Reads the image that `npm run package` has built, as a container runtime does. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blobName, type CONTAINER, type Descriptor } from "../../../packaging/image/build.ts";
import { PACKAGES, type Target } from "../../../packaging/release.ts";
import { hashOf } from "../../../packaging/tree.ts";
import { host, Root } from "./root.ts";

interface Index {
  readonly manifests: (Descriptor & { platform?: { architecture: string } })[];
}

/** The path of a blob, which must have its digest. */
function blob(descriptor: Descriptor): string {
  const path = join(PACKAGES.imageFolder, blobName(descriptor));
  assert.equal(`sha256:${hashOf(path)}`, descriptor.digest);
  return path;
}

const json = <T>(path: string): T => JSON.parse(readFileSync(path, "utf8")) as T;

/** The image for one processor, with its layers unpacked in a new root. */
export function unpackImage({ architecture }: Target): {
  root: Root;
  id: string;
  config: typeof CONTAINER;
} {
  const named = json<Index>(join(PACKAGES.imageFolder, "index.json")).manifests[0]!;
  const images = named.platform === undefined ? json<Index>(blob(named)).manifests : [named];
  const image = images.find(({ platform }) => platform?.architecture === architecture);
  assert.ok(image, `the image has no ${architecture}: run 'npm run package -- --arm64'`);
  const manifest = json<{ config: Descriptor; layers: Descriptor[] }>(blob(image));
  const settings = json<{ architecture: string; config: typeof CONTAINER }>(blob(manifest.config));
  assert.equal(settings.architecture, architecture);
  const root = new Root();
  for (const layer of manifest.layers) host("tar", "-xzf", blob(layer), "-C", root.folder);
  return { root, id: manifest.config.digest, config: settings.config };
}
