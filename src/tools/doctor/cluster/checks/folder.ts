/** Whether the members' cluster directories are the same as the user's, and whether the members run with what is in them. */
import { groupsOf } from "../../../../base/majority.js";
import type { FolderFile } from "../../../../base/security-page.js";
import { type ClusterView, idsOf, nameOf, namesOf } from "../cluster-view.js";
import { type MemberFacts, securityOf } from "../facts.js";
import { type Outcome, type Problem, step } from "../finding.js";

type Folder = readonly FolderFile[];

const folderOf = (member: MemberFacts): Folder | undefined => securityOf(member)?.folder;

/** Whether the check applies. */
export const showsFolder = (member: MemberFacts): boolean => folderOf(member) !== undefined;

export function checkFolder(cluster: ClusterView): Outcome {
  const members = cluster.facts.members.filter(showsFolder);
  const own = cluster.facts.folder;
  const [reference, whose] =
    own === undefined ? [folderOf(members[0]!)!, `that of ${nameOf(members[0]!)}`] : [own, "yours"];
  /** Members with the same files share a finding. */
  const problems = (
    code: string,
    applies: (file: FolderFile, folder: Folder) => boolean,
    describe: (names: string, files: string) => Pick<Problem, "summary" | "steps">,
  ): Problem[] => {
    const filesOf = (member: MemberFacts): string =>
      folderOf(member)!
        .flatMap((file) => (applies(file, folderOf(member)!) ? [file.name] : []))
        .join(", ");
    const affected = members.filter((member) => filesOf(member) !== "");
    return groupsOf(affected, filesOf).map((group) => ({
      code,
      severity: "warning",
      members: idsOf(group),
      ...describe(namesOf(group), filesOf(group[0]!)),
    }));
  };
  const findings = [
    ...problems(
      "folder-invalid",
      ({ fingerprint }) => fingerprint === null,
      (names, files) => ({
        summary: `The cluster directory of ${names} lacks a valid copy of ${files}, so a restart may fail.`,
        steps: [cluster.checkAgain(`Copy a complete cluster directory to ${names}. Then check again`)],
      }),
    ),
    ...problems(
      "folder-differs",
      (file, folder) => differs(file, folder, reference),
      (names, files) => ({
        summary: `The cluster directory of ${names} differs from ${whose} in ${files}.`,
        steps: [
          step(
            "Find out which copy is the right one. Before you overwrite a copy, save it: the backup may need its key",
          ),
          cluster.checkAgain("Copy the right one to all machines, and to your copy off the machines. Then check again"),
        ],
      }),
    ),
    ...problems(
      "folder-awaits-restart",
      ({ awaitsRestart }) => awaitsRestart === true,
      (names, files) => ({
        summary: `A change of ${files} waits for a restart of ${names}.`,
        steps: [step(`If the change is intended, restart ${names}, one member at a time. Otherwise undo it`)],
      }),
    ),
  ];
  const same = own === undefined ? "the same" : "the same as yours";
  return { seen: findings.length === 0 ? `${same} on ${namesOf(members)}` : "", findings, gaps: cluster.gaps() };
}

function differs({ name, fingerprint, keyedWith }: FolderFile, folder: Folder, reference: Folder): boolean {
  const find = (files: Folder, wanted: string): string | null =>
    files.find((file) => file.name === wanted)?.fingerprint ?? null;
  if (fingerprint === null || !reference.some((file) => file.name === name)) return false;
  if (keyedWith !== undefined && find(folder, keyedWith) !== find(reference, keyedWith)) return false;
  return fingerprint !== find(reference, name);
}
