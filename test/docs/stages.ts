/** Which pages of the manual run their commands together, and what they assume to be there. */

/** Pages whose commands run one after the other, in one shell and one folder. */
export interface Stage {
  readonly pages: readonly string[];
  /** Commands that set up what the pages assume. */
  readonly before: string;
}

const pathsOf = (...names: readonly string[]): string[] => names.map((name) => `docs/${name}.md`);

const SHARED_STAGES: readonly Stage[] = [
  // The commands of etcdctl need a running server.
  { pages: pathsOf("reference/differences"), before: "walnut" },
  // Pages whose commands need a running server. The last of them enables authentication.
  {
    pages: pathsOf(
      "develop/gateway",
      "recover/inspecting",
      "operate/authentication",
    ),
    before: "walnut --enable-pprof",
  },
  // Pages for a mishap each, on a directory with that mishap.
  {
    pages: pathsOf(
      "recover/database-is-full",
      "recover/key-is-gone",
      "recover/member-does-not-start",
      "recover/quorum-is-lost",
    ),
    before: "",
  },
  // Pages on tools that read a directory.
  {
    pages: pathsOf("recover/diff", "recover/export", "recover/doctor"),
    before: "directory_with_copies",
  },
  { pages: pathsOf("operate/backup", "reference/backup"), before: "directory_with_copies" },
  { pages: pathsOf("reference/metrics"), before: "walnut" },
  // The later pages upgrade, copy and restore the cluster of the first.
  {
    pages: pathsOf(
      "operate/production",
      "operate/upgrading",
      "recover/drill",
      "recover/back-to-a-moment",
    ),
    before: "",
  },
  // Recipes for other programs.
  {
    pages: pathsOf("start/kubernetes-store", "start/patroni", "start/apisix", "start/applications"),
    before: `walnut init prod "m1=127.0.0.1:$CLIENT_PORT:$PEER_PORT"
    until_interrupted m1 "$PROJECT/dist/package/walnut.cjs" --cluster-dir prod --name m1 --data-dir m1.etcd
    await walnut endpoint health --cluster-dir prod`,
  },
];

/**
 * `tutorial.cluster.test.ts` runs the tutorial. The examples of the help are not run:
 * `descriptions.test.ts` checks their flags.
 */
const WITHOUT_STAGE = pathsOf("start/tutorial", "reference/flags");

/** The stages for these pages. A page that shares none has its own. */
export function stagesOf(paths: readonly string[]): Stage[] {
  const placed = new Set([...SHARED_STAGES.flatMap(({ pages }) => pages), ...WITHOUT_STAGE]);
  const alone = paths
    .filter((path) => !placed.has(path))
    .map((path) => ({ pages: [path], before: "" }));
  return [...alone, ...SHARED_STAGES];
}
