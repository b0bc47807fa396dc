/**
 * Shell lines that `walnut doctor --endpoints` tells the user to run on a member's machine. They
 * become the `template` of a `Step` (`finding.ts`).
 *
 * No request tells how a member is started, or where its data is. So the lines assume a usual
 * installation of etcd, with systemd or kubeadm, and begin with a comment that says so.
 */

const MANIFEST = "/etc/kubernetes/manifests/etcd.yaml";
const DATA_DIR = "/var/lib/etcd";

const ASSUMES_UNIT =
  "# On its machine, if it runs as the systemd unit etcd (otherwise change that name):";
const ASSUMES_UNIT_AND_DATA_DIR = `# On its machine, if it runs as the systemd unit etcd with its data in ${DATA_DIR} (otherwise change them):`;
const STOP = "sudo systemctl stop etcd";
const START = "sudo systemctl start etcd";

/**
 * Restarts a systemd unit once with `--force-new-cluster`. The lines set a variable instead of
 * changing a file, so that no later start has the flag.
 */
export const FORCE_WITH_SYSTEMD: readonly string[] = [
  ASSUMES_UNIT,
  STOP,
  "sudo systemctl set-environment ETCD_FORCE_NEW_CLUSTER=true",
  START,
  "sudo systemctl unset-environment ETCD_FORCE_NEW_CLUSTER",
];

/** Adds `--force-new-cluster` to the manifest of a static pod. The kubelet then restarts the pod. */
export const FORCE_WITH_KUBEADM: readonly string[] = [
  "# Or, if kubeadm has set it up:",
  String.raw`sudo sed -i 's/^\( *- \)etcd$/&\n\1--force-new-cluster/' ${MANIFEST}`,
];

/** Removes that flag from the manifest again. */
export const UNFORCE_WITH_KUBEADM: readonly string[] = [
  "# On its machine, if kubeadm has set it up:",
  `sudo sed -i '/- --force-new-cluster$/d' ${MANIFEST}`,
];

/** Stops a member, and copies its data directory. */
export const COPY_DIRECTORY: readonly string[] = [
  ASSUMES_UNIT_AND_DATA_DIR,
  STOP,
  `sudo cp -a ${DATA_DIR} ${DATA_DIR}.backup`,
];

/**
 * Stops a member, defragments its `db`, and starts it again. The command runs as the owner of the
 * directory, because the new `db` belongs to the user who writes it.
 */
export const DEFRAGMENT_OFFLINE: readonly string[] = [
  ASSUMES_UNIT_AND_DATA_DIR,
  STOP,
  `sudo -u "$(stat -c %U ${DATA_DIR})" walnut defrag --data-dir=${DATA_DIR}`,
  START,
];

/** Returns the lines that stop a member, and move its data aside under a name with its ID. */
export function moveDataAsideLines(memberId: string): string[] {
  const move = `sudo mv ${DATA_DIR}/member ${DATA_DIR}/member.${memberId}`;
  return [ASSUMES_UNIT_AND_DATA_DIR, STOP, move];
}
