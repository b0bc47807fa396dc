/**
 * When all members have started without data, autopilot restores their backup, or bootstraps a new
 * cluster if there is no backup. This file first checks that the members agree on that backup.
 *
 * All must have the same backup URL and an encryption key in common, and must find the same backup
 * there. Otherwise a machine that was rebuilt from an older copy of the settings could decide for
 * all, and restore a backup that ended long ago.
 */
import { groupsOf } from "../../base/majority.ts";
import { utcText } from "../../base/display/utc-time.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import type { BackupReport } from "../report.ts";
import { namesOf, type SurveyResponse, type MemberAddress } from "../survey.ts";

/**
 * Returns a wait if the members' backup URLs differ, or if they have no backup key in common. Only
 * members without data report these settings.
 *
 * @param responses the responses of all listed members, including this member
 */
export function backupSettingsWait(responses: readonly SurveyResponse[]): Wait | undefined {
  const settings = responses.flatMap(({ name, peerUrls, report }) =>
    report?.backup === undefined ? [] : [{ name, peerUrls, ...report.backup }],
  );
  const differenceWait = (
    what: string,
    textOf: (member: MemberAddress & BackupReport) => string,
    wayOut: string,
  ): Wait => {
    const groups = groupsOf(settings, textOf).map(
      (group) => `${textOf(group[0]!)} on ${namesOf(group)}`,
    );
    return waitForPerson(
      "backups-differ",
      `all listed members are empty, and their ${what} differ: ${groups.join("; ")}. Nothing is restored or bootstrapped until they agree. ` +
        `With --cluster-dir, copy the newest cluster directory to all machines. Without it, ${wayOut}. Then restart the members whose settings have changed`,
    );
  };

  if (settings.some(({ url }) => url !== settings[0]!.url)) {
    const wayOut = "give all members the --backup-url that the cluster used last";
    const backupUrls = settings.flatMap(({ url }) => url || []);
    return {
      ...differenceWait("backup URLs", ({ url }) => url || "no backup", wayOut),
      backupUrls,
    };
  }

  // While a key is being replaced, some members have both the old and the new key. One common key
  // decrypts what any member uploads.
  const allKeyIds = settings.flatMap(({ keyIds }) => keyIds);
  const isCommonKey = (id: string): boolean => settings.every(({ keyIds }) => keyIds.includes(id));
  if (allKeyIds.length === 0 || allKeyIds.some(isCommonKey)) return undefined;
  return differenceWait(
    "backup keys",
    ({ keyIds }) => (keyIds.length === 0 ? "no key" : `fingerprint ${keyIds.join(" and ")}`),
    "give all members the --backup-identity-file that the cluster used last",
  );
}

/**
 * Returns a wait unless all members find the same backup, because one URL can lead to a different
 * directory or bucket on each machine. If another member cannot read the backup, a restore waits
 * for it. But if this member has found no backup, a bootstrap does not wait.
 *
 * @param name this member's name
 */
export function backupContentsWait(
  name: string,
  responses: readonly SurveyResponse[],
): Wait | undefined {
  // See `Restorer.reportedEnd` for the values of `end`.
  const endOf = (response?: SurveyResponse): string | undefined => response?.report?.backup?.end;
  const ownEnd = endOf(responses.find((response) => response.name === name));
  if (ownEnd === undefined) return undefined;

  const membersUnableToRead = responses.filter((response) => endOf(response) === "unknown");
  const readers = responses.filter(
    (response) => endOf(response) && !membersUnableToRead.includes(response),
  );
  const groups = groupsOf(readers, endOf).map((group) => {
    const { at } = group[0]!.report!.backup!;
    const backup =
      at === undefined ? "no backup" : `one that ends at ${utcText(Math.floor(at / 1000))}Z`;
    return `${backup} on ${namesOf(group)}`;
  });
  if (groups.length > 1) {
    return waitForPerson(
      "backups-differ",
      `all listed members are empty, and they find different backups at the same URL: ${groups.join("; ")}. Nothing is restored or ` +
        "bootstrapped until they agree. Keep all of them, and let the URL lead to the newest one on all machines: a directory must be shared",
    );
  }

  if (membersUnableToRead.length === 0 || ownEnd === "none") return undefined;
  return waitFor(
    "restore",
    `the backup is restored once ${namesOf(membersUnableToRead)} can read it, too. See the log there`,
  );
}
