/** Which pages of the manual run their commands together, and what they assume to be there. */

/** Pages whose commands run one after the other, in one shell and one folder. */
export interface Stage {
  readonly pages: readonly string[];
  /** Commands that set up what the pages assume. */
  readonly before: string;
}

const pathsOf = (...names: readonly string[]): string[] => names.map((name) => `docs/${name}.md`);

const SHARED_STAGES: readonly Stage[] = [
  // These pages need a running server.
  { pages: pathsOf("reference/differences"), before: "walnut" },
  { pages: pathsOf("develop/gateway", "reference/metrics"), before: "walnut" },
  // The backup of an etcd needs a directory with copies of its database.
  { pages: pathsOf("operate/backup", "reference/backup"), before: "directory_with_copies" },
  // The later pages upgrade, copy and restore the cluster of the first.
  {
    pages: pathsOf(
      "operate/production",
      "operate/upgrading",
      "recover/restore",
      "reference/recovery",
    ),
    before: "",
  },
  // Recipes for other programs.
  {
    pages: pathsOf("start/applications"),
    before: `walnut init prod "m1=127.0.0.1:$CLIENT_PORT:$PEER_PORT"
    until_interrupted m1 "$PROJECT/dist/package/walnut.cjs" --cluster-dir prod --name m1 --data-dir m1.etcd
    await walnut endpoint health --cluster-dir prod`,
  },
];

/**
 * `tutorial.core.test.ts` runs the tutorial. The examples of the help are not run:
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
