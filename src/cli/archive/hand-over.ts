/** `walnut archive hand-over`: gives a backup to another cluster. Loaded only for this command. */
import { handOver } from "../../backup/continuous/index.js";
import { openBackupDependencies } from "../../backup/continuous/node/index.js";
import type { NodePlatform } from "../command-line/offline-command.js";
import { print } from "../print/print.js";

/** @param clusterId in hexadecimal @throws BackupError */
export async function printHandOver(platform: NodePlatform, url: string, clusterId: string): Promise<void> {
  const d = await openBackupDependencies({ url }, platform);
  try {
    const ended = await handOver(d, clusterId);
    print(
      `Timeline ${ended.timeline} of ${d.store.url}, from cluster ${ended.clusterId}, has ended. It can be restored until retention removes it.`,
      `Cluster ${clusterId} begins the next timeline within a minute, if it runs with this URL. If you use \`walnut archive run\`, restart it.`,
    );
  } finally {
    d.store.close();
  }
}
