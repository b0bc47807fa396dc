/**
 * Computes fingerprints of the files of a cluster directory. `walnut doctor` compares them, to find
 * a member whose copy differs. Comments and line endings do not change a fingerprint.
 *
 * Members send their fingerprints over the network. So no fingerprint may let anybody test a
 * guessed password, unless they have the key of the client authority, and are therefore root
 * already.
 */
import { createHash, createHmac } from "node:crypto";
import { CodedError } from "../../base/errors.ts";
import { passwordOfFile } from "../../base/input/password-file.ts";
import type { ClusterDirFile } from "../../server/reports/security-page.ts";
import type { ClusterDir } from "./cluster-dir.ts";
import { parseConfiguration } from "./configuration.ts";
import { FILES } from "./layout.ts";

const FINGERPRINT_DIGITS = 16;

/** Returns the fingerprint of each file that all copies of the directory should agree on. */
export function fingerprintsOf(directory: ClusterDir): ClusterDirFile[] {
  const fileOf = (
    name: string,
    readContent: (directory: ClusterDir, name: string) => string,
  ): ClusterDirFile => ({
    name,
    fingerprint: maybeFingerprint(() => readContent(directory, name)),
  });
  return [
    fileOf(FILES.configuration, configurationContent),
    fileOf(FILES.members, membersContent),
    fileOf(FILES.quotas, quotasContent),
    fileOf(FILES.peer.certificates, plainContent),
    fileOf(FILES.peer.keys, plainContent),
    fileOf(FILES.client.certificates, plainContent),
    fileOf(FILES.client.keys, plainContent),
    fileOf(FILES.backupKey, plainContent),
    { ...fileOf(FILES.rootPassword, rootPasswordContent), keyedWith: FILES.client.keys },
  ];
}

/** Returns a short hash of the content, or null if the content is empty or cannot be read. */
export function maybeFingerprint(readContent: () => string): string | null {
  try {
    const text = readContent();
    return text === ""
      ? null
      : createHash("sha256").update(text).digest("hex").slice(0, FINGERPRINT_DIGITS);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return null;
  }
}

function plainContent(directory: ClusterDir, name: string): string {
  return linesWithout(/#.*/, directory.text(name)).join();
}

/** Returns the settings in a fixed order, without the values of passwords. */
function configurationContent(directory: ClusterDir): string {
  const settings = [...parseConfiguration(directory).given].map(([name, value]) =>
    name.endsWith("password") ? name : `${name}=${value}`,
  );
  return settings.sort().join("\n");
}

function membersContent(directory: ClusterDir): string {
  const members = directory.members().map((member) => JSON.stringify(member));
  return members.sort().join();
}

/** A missing file is valid, and has the same content as a file without quotas. */
function quotasContent(directory: ClusterDir): string {
  const text = directory.has(FILES.quotas) ? directory.text(FILES.quotas) : "";
  // A # within a prefix does not begin a comment.
  return JSON.stringify(linesWithout(/(?:^|\s)#.*/, text).sort());
}

/** Returns an HMAC of root's password, whose key is the private key of the client authority. */
function rootPasswordContent(directory: ClusterDir): string {
  const hmacKey = plainContent(directory, FILES.client.keys);
  const { password } = passwordOfFile(directory.read(FILES.rootPassword));
  if (hmacKey === "" || password === "") return "";
  return createHmac("sha256", hmacKey).update(password).digest("hex");
}

/** Returns the trimmed lines of a text without their comments. Empty lines are left out. */
function linesWithout(comment: RegExp, text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.replace(comment, "").trim())
    .filter((line) => line !== "");
}
