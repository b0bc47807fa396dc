/**
 * Whether the members' cluster directories are the same as the user's, and whether the members run
 * with what is in them.
 */
import { groupsOf } from "../../../../base/majority.ts";
import type { ClusterDirFile } from "../../../../base/reports/security-page.ts";
import { shellWord } from "../../../../base/display/shell-word.ts";
import { type ClusterView, idsOf, nameOf, namesOf } from "../cluster-view.ts";
import { type MemberFacts, securityOf } from "../facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";

type Folder = readonly ClusterDirFile[];

const MEMBERS = "members";
const ROOT_PASSWORD = "root-password";

const folderOf = (member: MemberFacts): Folder | undefined => securityOf(member)?.folder;

/** Whether the check applies. */
export const showsFolder = (member: MemberFacts): boolean => folderOf(member) !== undefined;

export function checkFolder(cluster: ClusterView): Outcome {
  const members = cluster.facts.members.filter(showsFolder);
  const own = cluster.facts.folder?.files;
  const [reference, whose] =
    own === undefined ? [folderOf(members[0]!)!, `that of ${nameOf(members[0]!)}`] : [own, "yours"];
  /** Members with the same files share a finding. */
  const problems = (
    code: string,
    applies: (file: ClusterDirFile, folder: Folder, member: MemberFacts) => boolean,
    describe: (names: string, files: string) => Pick<Problem, "summary" | "steps">,
  ): Problem[] => {
    const filesOf = (member: MemberFacts): string =>
      folderOf(member)!
        .flatMap((file) => (applies(file, folderOf(member)!, member) ? [file.name] : []))
        .join(", ");
    const affected = members.filter((member) => filesOf(member) !== "");
    return groupsOf(affected, filesOf).map((group) => ({
      code,
      severity: "warning",
      members: idsOf(group),
      ...describe(namesOf(group), filesOf(group[0]!)),
    }));
  };
  const mislisted = listProblems(cluster);
  const findings = [
    ...mislisted,
    ...problems(
      "folder-invalid",
      ({ fingerprint }) => fingerprint === null,
      (names, files) => ({
        summary: `The cluster directory of ${names} lacks a valid copy of ${files}, so a restart may fail.`,
        steps: [
          cluster.checkAgain(`Copy a complete cluster directory to ${names}. Then check again`),
        ],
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
          cluster.checkAgain(
            "Copy the right one to all machines, and to your copy off the machines. Then check again",
          ),
        ],
      }),
    ),
    ...problems(
      "folder-awaits-restart",
      ({ name, awaitsRestart }, _folder, { id }) =>
        awaitsRestart === true &&
        !(name === MEMBERS && mislisted.some((problem) => problem.members.includes(id))),
      (names, files) => ({
        summary: `A change of ${files} waits for a restart of ${names}.`,
        steps: [
          step(
            `If the change is intended, restart ${names}, one member at a time. Otherwise undo it`,
          ),
        ],
      }),
    ),
    ...passwordProblems(cluster, members),
  ];
  const same = own === undefined ? "the same" : "the same as yours";
  return {
    seen: findings.length === 0 ? `${same} on ${namesOf(members)}` : "",
    findings,
    gaps: cluster.gaps(),
  };
}

/** The member's copy of a file, if it is the same as the user's. */
function maybeSameFile(
  { facts }: ClusterView,
  member: MemberFacts,
  name: string,
): ClusterDirFile | undefined {
  const [own, theirs] = [facts.folder?.files, folderOf(member)].map((files) =>
    files?.find((file) => file.name === name),
  );
  return own?.fingerprint === theirs?.fingerprint ? theirs : undefined;
}

/**
 * Lines of the user's file `members` that give a member another name or peer URL than the cluster
 * knows. A plain restart may then fail.
 */
function listProblems(cluster: ClusterView): Problem[] {
  const { folder, members } = cluster.facts;
  const lines = folder?.members ?? [];
  // During a move to TLS, the cluster still has the URLs with http.
  const addressOf = ({ peerUrls }: Pick<MemberFacts, "peerUrls">): string =>
    peerUrls
      .map((url) => url.replace(/^https?:/, ""))
      .sort()
      .join();
  return members.flatMap((member): Problem[] => {
    const { name, peerUrls } = member;
    // Flags may override the line of a member that has started with this very file.
    if (
      name === "" ||
      peerUrls.length === 0 ||
      maybeSameFile(cluster, member, MEMBERS)?.awaitsRestart === false
    ) {
      return [];
    }
    const line =
      lines.find((each) => addressOf(each) === addressOf(member)) ??
      lines.find((each) => each.name === name);
    if (line === undefined || (line.name === name && addressOf(line) === addressOf(member))) {
      return [];
    }
    const finding = { severity: "warning", members: [member.id] } as const;
    const [listed, known] = [line.peerUrls.join(), peerUrls.join()];
    const undo = (value: string): Step =>
      cluster.checkAgain(
        `If that is a mistake, write ${value} in that line again, in each copy of the file. Then check again`,
      );
    if (line.name === name) {
      const summary = `Your file members gives ${name} the peer URL ${listed}, but the cluster knows ${name} at ${known}.`;
      const move = `Or, to move ${name}, copy the file to all machines, make sure that the port is free and that the others can reach it, and restart ${name}`;
      return [
        {
          ...finding,
          code: "folder-moves-member",
          summary,
          steps: [undo(`the host and port of ${known}`), step(move)],
        },
      ];
    }
    const summary = `Your file members has the name ${line.name} for the member at ${known}, but the cluster knows it as ${name}. With that file, ${name} cannot start as before.`;
    const rename = `Or, to rename ${name}, copy the file to all machines, and restart ${name} with --name ${line.name} and its present data directory`;
    const isTaken = members.some((other) => other.name === line.name);
    return [
      {
        ...finding,
        code: "folder-renames-member",
        summary,
        steps: [undo(name), ...(isTaken ? [] : [step(rename)])],
      },
    ];
  });
}

/**
 * It waits until all copies of the file agree, because the command would set a former password from
 * an outdated one.
 */
function passwordProblems(cluster: ClusterView, members: readonly MemberFacts[]): Problem[] {
  const { folder } = cluster.facts;
  if (
    folder === undefined ||
    !members.every((member) => maybeSameFile(cluster, member, ROOT_PASSWORD)?.isNotInUse)
  ) {
    return [];
  }
  const path = `${folder.path}/${ROOT_PASSWORD}`;
  const passwd = cluster.command(["user", "passwd", "root"], cluster.contacts(), {
    flags: { interactive: "false" },
  });
  return [
    {
      code: "folder-password-differs",
      severity: "warning",
      members: [],
      summary: `Root has another password than the one in ${path}. A restore of an old snapshot brings a former password back, also one that has leaked.`,
      steps: [
        step(
          "If the file has the password that root should have, set it",
          `${passwd} < ${shellWord(path)}`,
        ),
        step(
          "Or, if you have changed root's password on purpose, write the new one to that file, and copy the cluster directory to all machines",
        ),
      ],
    },
  ];
}

function differs(
  { name, fingerprint, keyedWith }: ClusterDirFile,
  folder: Folder,
  reference: Folder,
): boolean {
  const find = (files: Folder, wanted: string): string | null =>
    files.find((file) => file.name === wanted)?.fingerprint ?? null;
  if (fingerprint === null || !reference.some((file) => file.name === name)) return false;
  if (keyedWith !== undefined && find(folder, keyedWith) !== find(reference, keyedWith)) {
    return false;
  }
  return fingerprint !== find(reference, name);
}
