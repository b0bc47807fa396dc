/** Turns the rows of autopilot's journal into sentences. A row has a code, and a reason only for clients that may read the member list. */
import type { JournalRow } from "./facts.js";

/** `lead` says what a member did or waits for. With `rest` appended, it is one or more whole sentences. */
export interface PilotSentence {
  readonly lead: string;
  readonly rest: string;
}

type Row = Pick<JournalRow, "name" | "reason">;
/** For each code, the words that follow the name of the member. */
type Predicates = Readonly<Record<string, string>>;

const ACTIONS: Predicates = {
  add: "added a learner",
  alarm: "raised the CORRUPT alarm",
  "catch-up": "caught up from the backup",
  "clear-alarm": "cleared a NOSPACE alarm",
  compact: "compacted the history",
  defragment: "defragmented its database",
  disarm: "cleared a CORRUPT alarm",
  "drop-order": "dropped an operator's command",
  fetch: "fetched the database of another member",
  fix: "repaired its files",
  force: "forced a new cluster",
  found: "bootstrapped a new cluster",
  "give-up": "removed a learner",
  join: "joined the cluster",
  "make-room": "compacted the history to stay below the quota",
  order: "accepted an operator's command",
  promote: "promoted a learner to a voter",
  rebuild: "rebuilt its database",
  remove: "removed a member",
  restart: "restarted",
  "hand-over": "handed the backup over to the other history",
  restore: "restored the data of the cluster",
  send: "sent its database to another member",
  "set-aside": "moved its files aside",
  "skip-force": "declined to force a new cluster",
  stop: "stopped for a repair",
  transfer: "requested a change of the leader",
  update: "updated the peer URLs of a member",
};

const WAITS: Predicates = {
  admission: "waits to be added to the cluster",
  agreement: "waits for the other members to agree on a new cluster",
  "asking-owner": "asks whether the cluster that has the backup still runs",
  "backup-rejected": "cannot write to the backup",
  "backup-unreachable": "cannot reach the backup",
  "backup-unread": "cannot read the backup, or cannot write the question to its owner",
  "backup-unusable": "cannot use the backup",
  "backups-differ": "disagrees with another member on the URL or the key of the backup",
  "before-force": "is about to force a new cluster",
  "behind-backup": "has older data than the backup",
  "cannot-rejoin": "is damaged and cannot join again by itself",
  "catching-up": "waits for a learner to catch up",
  checking: "waits for the other members to check their files",
  comparing: "waits for the other members to compare their keys",
  corrupt: "waits for the CORRUPT alarm to end",
  "corrupt-alarm": "cannot clear the CORRUPT alarm",
  "disk-full": "lacks the disk space to defragment",
  duplicate: "has the identity of another running process",
  election: "waits for an election",
  "fetch-failed": "could not fetch the database of another member",
  fetching: "is fetching the database of another member",
  "files-kept": "is empty, but has files that were moved aside",
  "files-nearby": "is empty, but has found the files of a member nearby",
  "force-flag": "still has --force-new-cluster in its settings",
  "foreign-alarm": "cannot clear the NOSPACE alarm of another member",
  forked: "has a history that conflicts with another member or the backup",
  full: "has filled its quota with live data",
  leadership: "waits to become the leader",
  learner: "waits to be promoted",
  "list-foreign": "has a list of members that names no voter",
  "list-incomplete": "has a list that lacks members of the cluster",
  "list-invalid": "has an invalid list of members",
  "list-unconfirmed": "waits for all voters to have the same list of members",
  listening: "waits to hear from a running cluster",
  "lists-differ": "disagrees with another member on the list of members",
  "no-answer": "waits for another member to answer",
  "no-autopilot": "finds no running member with autopilot",
  "no-credentials": "reports that a new member needs the password of root",
  "no-election": "reports that the voters elect no leader",
  "no-leader": "waits for a leader",
  "no-majority": "finds no majority with the same keys",
  "no-quorum": "waits for a quorum",
  "not-listed": "is not on the list of members",
  "old-id-alive": "cannot replace a member that still runs",
  "other-alarm": "waits for another member to clear its NOSPACE alarm",
  "other-cluster": "has found files or a backup of another cluster",
  "other-differs": "waits for the repair of another member",
  "other-name": "has the data directory of another member",
  "others-damaged": "cannot be repaired while other members are damaged",
  "others-differ": "cannot be repaired while the keys of other members differ",
  "peer-tls": "cannot connect to another member because of a certificate",
  repeats: "has given up after repeated attempts",
  replaced: "has the data of a cluster that was replaced",
  restore: "waits for the backup to be restored",
  "state-existing": "finds no existing cluster to join",
  successor: "waits for a successor to a member that is leaving",
  "too-few-voters": "cannot remove a voter safely",
  turn: "waits for its turn to defragment",
  "two-clusters": "has found different clusters on its list of members",
  undecided: "cannot tell yet which members have the right keys",
  unreached: "does not hear from the leader",
  unreadable: "cannot read its files",
  "would-lose": "cannot be repaired without the risk of losing data",
  "wrong-address": "has found a member that serves, but not at its address on the list",
  "wrong-password": "has a wrong password of root",
};

/** For example `m2 promoted a learner to a voter: m3 keeps up with the log.` A newer member may have a code that is unknown here. */
export function actionSentence(member: string, row: Row): PilotSentence {
  return sentenceOf(member, row, ACTIONS, `took the action "${row.name}"`);
}

/** For example `m3 cannot reach m1.` */
export function waitSentence(member: string, row: Row): PilotSentence {
  const silent = /^no answer from (.+?)((?:\. |, and ).*)?$/.exec(row.reason ?? "");
  if (silent !== null) return { lead: `${member} cannot reach ${silent[1]}`, rest: `${silent[2] ?? ""}.` };
  return sentenceOf(member, row, WAITS, `waits because of "${row.name}"`);
}

function sentenceOf(member: string, { name, reason }: Row, predicates: Predicates, otherwise: string): PilotSentence {
  const predicate = Object.hasOwn(predicates, name) ? predicates[name] : otherwise;
  return { lead: `${member} ${predicate}`, rest: reason === null ? "." : `: ${reason.replace(/\.$/, "")}.` };
}
