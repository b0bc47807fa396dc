/**
 * The check `folder` of `walnut doctor`: whether each member's copy of the cluster directory equals
 * the user's copy, and whether the members run with what their copies contain.
 *
 * `walnut init` writes a cluster directory. It has the member list, the certificate authorities and
 * the secrets of a cluster, and is copied to each machine by hand. A wrong copy may show only at
 * the member's next start. The members report a fingerprint of each file, so no secret is sent.
 * `facts.folder` is the user's own copy, which is undefined without `--cluster-dir`.
 */
import { groupsOf } from "../../../../base/majority.ts";
import type { ClusterDirFile } from "../../../../server/reports/security-page.ts";
import { shellWord } from "../../../../base/display/shell-word.ts";
import { type ClusterView, idsOf, nameOf, namesOf } from "../cluster-view.ts";
import {
  type MemberFacts,
  type OwnClusterDir,
  securityPageOf,
} from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";

/** The files of one copy of the cluster directory. */
type Files = readonly ClusterDirFile[];

/** A line of the file `members`. */
type MemberLine = OwnClusterDir["members"][number];

const MEMBERS_FILE = "members";
const ROOT_PASSWORD_FILE = "root-password";

/** Whether the member has reported a cluster directory. The check applies if any member has. */
export function showsClusterDir(member: MemberFacts): boolean {
  return filesOf(member) !== undefined;
}

export function checkClusterDir(cluster: ClusterView): Outcome {
  const members = cluster.facts.members.filter(showsClusterDir);
  const lineProblems = cluster.facts.members.flatMap(
    (member) => maybeLineProblem(cluster, member) ?? [],
  );
  const findings = [
    ...lineProblems,
    ...invalidFileProblems(cluster, members),
    ...differentFileProblems(cluster, members),
    ...pendingRestartProblems(members, lineProblems),
    ...passwordProblems(cluster, members),
  ];

  const agreement = cluster.facts.folder === undefined ? "the same" : "the same as yours";
  return {
    seen: findings.length === 0 ? `${agreement} on ${namesOf(members)}` : "",
    findings,
    gaps: cluster.gaps(),
  };
}

function invalidFileProblems(cluster: ClusterView, members: readonly MemberFacts[]): Problem[] {
  // A file that is missing or invalid has no fingerprint.
  const groups = groupByAffectedFiles(members, ({ fingerprint }) => fingerprint === null);
  return groups.map(({ ids, names, fileNames }) => ({
    code: "folder-invalid",
    severity: "warning",
    members: ids,
    summary: `The cluster directory of ${names} lacks a valid copy of ${fileNames}, so a restart may fail.`,
    steps: [cluster.checkAgain(`Copy a complete cluster directory to ${names}. Then check again`)],
  }));
}

/** Compares each member's copy with the user's copy, or else with that of the first member. */
function differentFileProblems(cluster: ClusterView, members: readonly MemberFacts[]): Problem[] {
  const ownFiles = cluster.facts.folder?.files;
  const reference = ownFiles ?? filesOf(members[0]!)!;
  const referenceName = ownFiles === undefined ? `that of ${nameOf(members[0]!)}` : "yours";

  const groups = groupByAffectedFiles(members, (file, member) =>
    differsFromReference(file, filesOf(member)!, reference),
  );
  return groups.map(({ ids, names, fileNames }) => ({
    code: "folder-differs",
    severity: "warning",
    members: ids,
    summary: `The cluster directory of ${names} differs from ${referenceName} in ${fileNames}.`,
    steps: [
      step(
        "Find out which copy is the right one. Before you overwrite a copy, save it: the backup may need its key",
      ),
      cluster.checkAgain(
        "Copy the right one to all machines, and to your copy off the machines. Then check again",
      ),
    ],
  }));
}

/** Whether a valid file of the copy `files` is known to differ from the same file of `reference`. */
function differsFromReference(file: ClusterDirFile, files: Files, reference: Files): boolean {
  const { name, fingerprint, keyedWith } = file;
  if (fingerprint === null || findFile(reference, name) === undefined) return false;

  // A fingerprint that includes the secret of another file is comparable only if that file is
  // equal.
  const isComparable =
    keyedWith === undefined ||
    fingerprintOf(files, keyedWith) === fingerprintOf(reference, keyedWith);
  return isComparable && fingerprint !== fingerprintOf(reference, name);
}

/**
 * Reports changed files that a member reads only at its start. If `lineProblems` says that a
 * member's line in the file `members` is wrong, a restart may fail, so none is advised for that
 * file.
 */
function pendingRestartProblems(
  members: readonly MemberFacts[],
  lineProblems: readonly Problem[],
): Problem[] {
  const groups = groupByAffectedFiles(members, ({ name, awaitsRestart }, { id }) => {
    const isReported =
      name === MEMBERS_FILE && lineProblems.some((problem) => problem.members.includes(id));
    return awaitsRestart === true && !isReported;
  });
  return groups.map(({ ids, names, fileNames }) => ({
    code: "folder-awaits-restart",
    severity: "warning",
    members: ids,
    summary: `A change of ${fileNames} waits for a restart of ${names}.`,
    steps: [
      step(`If the change is intended, restart ${names}, one member at a time. Otherwise undo it`),
    ],
  }));
}

/** Members that have a problem with the same files, and so share a finding. */
interface AffectedGroup {
  readonly ids: readonly string[];
  /** The names of the members, as one text. */
  readonly names: string;
  /** The names of the files, as one text. */
  readonly fileNames: string;
}

function groupByAffectedFiles(
  members: readonly MemberFacts[],
  isAffected: (file: ClusterDirFile, member: MemberFacts) => boolean,
): AffectedGroup[] {
  const fileNamesOf = (member: MemberFacts): string =>
    filesOf(member)!
      .filter((file) => isAffected(file, member))
      .map(({ name }) => name)
      .join(", ");
  const affected = members.filter((member) => fileNamesOf(member) !== "");
  return groupsOf(affected, fileNamesOf).map((group) => ({
    ids: idsOf(group),
    names: namesOf(group),
    fileNames: fileNamesOf(group[0]!),
  }));
}

/**
 * Reports a line of the user's file `members` that gives a member another name or peer URL than the
 * cluster's member list has. With that file, a plain restart of the member may fail.
 */
function maybeLineProblem(cluster: ClusterView, member: MemberFacts): Problem | undefined {
  // There is nothing to compare for a member that was added but has not started, or if the member
  // list is unknown.
  if (member.name === "" || member.peerUrls.length === 0) return undefined;

  // If the member has started with this very file, its flags may override its line.
  const hasStartedWithFile = maybeSameFile(cluster, member, MEMBERS_FILE)?.awaitsRestart === false;
  if (hasStartedWithFile) return undefined;

  const lines = cluster.facts.folder?.members ?? [];
  const lineByAddress = lines.find((line) => addressOf(line) === addressOf(member));
  if (lineByAddress !== undefined) {
    if (lineByAddress.name === member.name) return undefined;
    return renamedMemberProblem(cluster, member, lineByAddress);
  }

  const lineByName = lines.find((line) => line.name === member.name);
  return lineByName === undefined ? undefined : movedMemberProblem(cluster, member, lineByName);
}

/** Joins peer URLs without their schemes. During a move to TLS, the cluster still has `http`. */
function addressOf({ peerUrls }: MemberLine): string {
  return peerUrls
    .map((url) => url.replace(/^https?:/, ""))
    .sort()
    .join();
}

function movedMemberProblem(cluster: ClusterView, member: MemberFacts, line: MemberLine): Problem {
  const { name } = member;
  const knownUrls = member.peerUrls.join();
  const move = `Or, to move ${name}, copy the file to all machines, make sure that the port is free and that the others can reach it, and restart ${name}`;
  return {
    severity: "warning",
    members: [member.id],
    code: "folder-moves-member",
    summary: `Your file members gives ${name} the peer URL ${line.peerUrls.join()}, but the cluster knows ${name} at ${knownUrls}.`,
    steps: [undoLineStep(cluster, `the host and port of ${knownUrls}`), step(move)],
  };
}

function renamedMemberProblem(
  cluster: ClusterView,
  member: MemberFacts,
  line: MemberLine,
): Problem {
  const { name } = member;
  const steps = [undoLineStep(cluster, name)];
  const isNameTaken = cluster.facts.members.some((other) => other.name === line.name);
  if (!isNameTaken) {
    const rename = `Or, to rename ${name}, copy the file to all machines, and restart ${name} with --name ${line.name} and its present data directory`;
    steps.push(step(rename));
  }
  return {
    severity: "warning",
    members: [member.id],
    code: "folder-renames-member",
    summary: `Your file members has the name ${line.name} for the member at ${member.peerUrls.join()}, but the cluster knows it as ${name}. With that file, ${name} cannot start as before.`,
    steps,
  };
}

function undoLineStep(cluster: ClusterView, formerValue: string): Step {
  return cluster.checkAgain(
    `If that is a mistake, write ${formerValue} in that line again, in each copy of the file. Then check again`,
  );
}

/**
 * Reports that root's password is not the password in the cluster directory. It does so only once
 * all copies of that file agree, because the command would otherwise set a former password from an
 * outdated copy.
 */
function passwordProblems(cluster: ClusterView, members: readonly MemberFacts[]): Problem[] {
  const ownDirectory = cluster.facts.folder;
  // A member sets `isNotInUse` on this file if root has a different password in the cluster.
  const isUnusedEverywhere = members.every(
    (member) => maybeSameFile(cluster, member, ROOT_PASSWORD_FILE)?.isNotInUse,
  );
  if (ownDirectory === undefined || !isUnusedEverywhere) return [];

  const path = `${ownDirectory.path}/${ROOT_PASSWORD_FILE}`;
  const setPassword = cluster.command(["user", "passwd", "root"], cluster.contacts(), {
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
          `${setPassword} < ${shellWord(path)}`,
        ),
        step(
          "Or, if you have changed root's password on purpose, write the new one to that file, and copy the cluster directory to all machines",
        ),
      ],
    },
  ];
}

/** Returns the member's copy of a file, if it is the same as the user's copy. */
function maybeSameFile(
  { facts }: ClusterView,
  member: MemberFacts,
  name: string,
): ClusterDirFile | undefined {
  const ownFile = findFile(facts.folder?.files, name);
  const memberFile = findFile(filesOf(member), name);
  return ownFile?.fingerprint === memberFile?.fingerprint ? memberFile : undefined;
}

function filesOf(member: MemberFacts): Files | undefined {
  return securityPageOf(member)?.folder;
}

function findFile(files: Files | undefined, name: string): ClusterDirFile | undefined {
  return files?.find((file) => file.name === name);
}

function fingerprintOf(files: Files, name: string): string | null {
  return findFile(files, name)?.fingerprint ?? null;
}
