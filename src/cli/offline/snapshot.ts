/** `snapshot restore` and `snapshot status`, which need no running member. The output is etcdutl's. Loaded only for them. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { memberIdText } from "../../membership/index.js";
import { nodePlatform } from "../../platform/node/index.js";
import { restoreSnapshot, snapshotStatus } from "../../restore/index.js";
import type { Run } from "../commands/command-context.js";
import { CommandFailure, ExitCode } from "../commands/failure.js";
import { parseUnsigned, quoteText } from "../commands/go-text.js";
import { withPlainErrors } from "./file-access.js";
import { requiredFlags } from "./file-flags.js";
import { emulatedVersion } from "../emulated-version.js";
import type { RestoreFlags } from "./restore-flags.js";

/** `snapshot restore` */
export const snapshotRestore: Run<RestoreFlags> = async ({ io, globals }, args, flags) => {
  const bumpRevision = parseUnsigned(flags.bumpRevision);
  if (typeof bumpRevision === "string") {
    const quoted = quoteText(flags.bumpRevision);
    throw new CommandFailure(ExitCode.error, `invalid argument ${quoted} for "--bump-revision" flag: ${bumpRevision}`);
  }
  if (globals.behaviour.restoreNeedsDataDir) requiredFlags({ "data-dir": flags.dataDir });
  const [snapshot] = args;
  if (snapshot === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, "snapshot restore requires exactly one argument");
  }
  if (bumpRevision > 0 !== (flags.markCompacted === true)) {
    throw new CommandFailure(ExitCode.badArguments, "--mark-compacted required if --revision-bump > 0");
  }
  const dataDir = resolve(flags.dataDir || `${flags.name}.etcd`);
  const { memberId, clusterId } = await withPlainErrors(
    restoreSnapshot(
      { ...nodePlatform({ log: { level: "warn" } }), sha256: () => createHash("sha256") },
      {
        snapshot: resolve(snapshot),
        dataDir,
        walDir: flags.walDir === undefined || flags.walDir === "" ? undefined : resolve(flags.walDir),
        name: flags.name,
        initialCluster: flags.initialCluster,
        initialClusterToken: flags.initialClusterToken,
        initialAdvertisePeerUrls: flags.initialAdvertisePeerUrls.split(","),
        skipHashCheck: flags.skipHashCheck === true,
        bumpRevision,
        emulate: emulatedVersion(globals.emulateFlag, io.env),
      },
    ),
  );
  io.err(
    `walnut: ${dataDir} is member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}; ` +
      "start it with the same --name and --data-dir\n",
  );
};

/** `snapshot status` */
export const snapshotStatusOf: Run<object> = async ({ printer, globals }, args) => {
  const [path] = args;
  if (path === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, "snapshot status requires exactly one argument");
  }
  const platform = nodePlatform({ log: { level: "warn" } });
  printer.snapshotStatus(
    await withPlainErrors(snapshotStatus(platform, resolve(path), globals.behaviour.snapshotCounts)),
  );
};
