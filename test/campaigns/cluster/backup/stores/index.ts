/** The values of the campaign's `--store`. */
import { Seaweedfs } from "../../../../support/seaweedfs.js";
import { startGarage } from "./garage.js";
import { startMinio } from "./minio.js";
import { startRclone } from "./rclone.js";
import type { Store } from "./store.js";

export const STORES = new Map<string, () => Promise<Store>>([
  ["seaweedfs", () => Seaweedfs.start()],
  ["minio", startMinio],
  ["garage", startGarage],
  ["rclone", startRclone],
]);
