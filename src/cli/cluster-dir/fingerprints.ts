/**
 * Fingerprints of the files of a cluster directory, by which `walnut doctor` compares copies.
 * Comments and line ends do not count.
 *
 * Invariant: no fingerprint lets anybody test a guessed password, unless they have the client
 * authority's key, and so are root already.
 */
import { createHash, createHmac } from "node:crypto";
import { existsSync } from "node:fs";
import { CodedError } from "../../base/errors.ts";
import { passwordOfFile } from "../../base/input/password-file.ts";
import type { ClusterDirFile } from "../../base/reports/security-page.ts";
import type { ClusterDir } from "./cluster-dir.ts";
import { parseConfiguration } from "./configuration.ts";
import { FILES } from "./layout.ts";

export function fingerprintsOf(folder: ClusterDir): ClusterDirFile[] {
  const lines = (name: string): string =>
    folder
      .text(name)
      .split("\n")
      .flatMap((line) => line.replace(/#.*/, "").trim() || [])
      .join();
  const file = (name: string, content = (): string => lines(name)): ClusterDirFile => ({
    name,
    fingerprint: maybeFingerprint(content),
  });
  const settings = (): string[] =>
    [...parseConfiguration(folder).given].map(([name, value]) =>
      name.endsWith("password") ? name : `${name}=${value}`,
    );
  const password = (): string => {
    const [key, { password: text }] = [
      lines(FILES.client.keys),
      passwordOfFile(folder.read(FILES.rootPassword)),
    ];
    return key === "" || text === "" ? "" : createHmac("sha256", key).update(text).digest("hex");
  };
  const members = (): string[] => folder.members().map((member) => JSON.stringify(member));
  // A missing file is a valid one without quotas. A # within a prefix begins no comment.
  const quotas = (): string[] =>
    existsSync(folder.pathOf(FILES.quotas))
      ? folder
          .text(FILES.quotas)
          .split("\n")
          .flatMap((line) => line.replace(/(?:^|\s)#.*/, "").trim() || [])
      : [];
  return [
    file(FILES.configuration, () => settings().sort().join("\n")),
    file(FILES.members, () => members().sort().join()),
    file(FILES.quotas, () => JSON.stringify(quotas().sort())),
    ...[FILES.peer, FILES.client].flatMap(({ certificates, keys }) => [
      file(certificates),
      file(keys),
    ]),
    file(FILES.backupKey),
    { ...file(FILES.rootPassword, password), keyedWith: FILES.client.keys },
  ];
}

/** Null if the content is empty, or cannot be read. */
export function maybeFingerprint(content: () => string): string | null {
  try {
    const text = content();
    return text === "" ? null : createHash("sha256").update(text).digest("hex").slice(0, 16);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return null;
  }
}
