/**
 * Decides which certificates a port rejects as revoked. It reloads the revocation lists when their
 * files change; `revocation-list.ts` has their format. There are two kinds of lists:
 *
 * - The configured list (`--client-crl-file` or `--peer-crl-file`) must exist. As in etcd, only its
 *   current content counts.
 * - The optional lists, such as the list in the directory of `--cluster-dir`, may be missing. A
 *   serial number that has once been in such a list stays revoked, so that a copy of an older
 *   directory makes no certificate valid again.
 *
 * While any list is unreadable, every new client that needs a certificate is rejected, because the
 * list could contain any certificate.
 */
import type { X509Certificate } from "node:crypto";
import type { PortCertificates } from "../../../base/certificates.ts";
import { describeError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import { REVOCATION_FILE } from "../../../base/platform/node/limited-file.ts";
import { invalidTls } from "../errors.ts";
import { describeSource, ReloadingFiles } from "../reloading-files.ts";
import { revokedSerials, serialOf } from "./revocation-list.ts";
import type { KnownRevocations, PemSource, TlsSettings } from "../settings.ts";

const NO_SERIALS: ReadonlySet<string> = new Set();

/** The revocation lists of a port. */
export class Revocations {
  readonly #configuredList: RevocationList | undefined;
  readonly #optionalLists: readonly OptionalList[];
  /** All serial numbers that the optional lists have ever contained. */
  readonly #knownRevocations: KnownRevocations;
  readonly #log: Pick<Log, "warn">;
  /** The content of each optional list at the last `reload`, by which a change is detected. */
  #lastListed: readonly ReadonlySet<string>[] = [];

  constructor(settings: TlsSettings, log: Pick<Log, "warn">) {
    const {
      revocationList,
      optionalRevocationList: paths = [],
      knownRevocations = inMemory(),
    } = settings;
    this.#configuredList =
      revocationList === undefined ? undefined : new RevocationList(revocationList);
    this.#optionalLists = [paths].flat().map((path) => new OptionalList(path));
    this.#knownRevocations = knownRevocations;
    this.#log = log;
  }

  /**
   * Returns the serial numbers that the optional lists had at the last `reload`, and the numbers
   * that they once had but have lost.
   */
  report(): Pick<PortCertificates, "revoked" | "revokedEarlier"> {
    const revoked = new Set(this.#optionalLists.flatMap(({ listed }) => [...listed]));
    return { revoked: [...revoked], revokedEarlier: this.#lostSerials() };
  }

  /**
   * Reads the lists that have changed. Returns why a list cannot be read, or undefined if all are
   * readable.
   */
  reload(): string | undefined {
    const configuredProblem = this.#configuredList?.reload();
    const optionalProblems = this.#optionalLists.map((list) => list.reload());
    const optionalProblem = optionalProblems.find((problem) => problem !== undefined);

    // Remember the new serial numbers of the optional lists that have changed.
    const changed = this.#optionalLists.filter(
      ({ listed }, index) => listed !== this.#lastListed[index],
    );
    this.#lastListed = this.#optionalLists.map(({ listed }) => listed);
    const newSerials = changed
      .flatMap(({ listed }) => [...listed])
      .filter((serial) => !this.#knownRevocations.serials.has(serial));
    this.#knownRevocations.remember(newSerials);

    if (changed.length > 0 && optionalProblem === undefined) {
      this.#warnOfLostSerials(changed[0]!.path);
    }
    return configuredProblem ?? optionalProblem;
  }

  /** Returns the known serial numbers that no optional list contains any more. */
  #lostSerials(): string[] {
    return [...this.#knownRevocations.serials].filter(
      (serial) => !this.#optionalLists.some(({ listed }) => listed.has(serial)),
    );
  }

  #warnOfLostSerials(path: string): void {
    const certificates = this.#lostSerials().length;
    if (certificates === 0) return;
    this.#log.warn(
      "the revocation list has lost certificates; this member still rejects them, but a new one would not",
      {
        path,
        certificates,
        advice: "`walnut doctor --cluster-dir` prints the command that adds them again",
      },
    );
  }

  /**
   * Returns the serial number of the first of these certificates that was revoked at the last
   * `reload`, or undefined if none was.
   */
  maybeRevoked(certificates: readonly X509Certificate[]): string | undefined {
    const lists = [
      this.#configuredList?.serials ?? NO_SERIALS,
      this.#knownRevocations.serials,
    ].filter(({ size }) => size > 0);
    if (lists.length === 0) return undefined;
    return certificates
      .map(serialOf)
      .find((serial) => lists.some((serials) => serials.has(serial)));
  }

  /**
   * Reloads the lists, and returns why a client with these certificates is rejected, or undefined
   * if it is not.
   */
  rejectionReason(certificates: readonly X509Certificate[]): string | undefined {
    const unreadableReason = this.reload();
    if (unreadableReason !== undefined) return unreadableReason;
    const serial = this.maybeRevoked(certificates);
    return serial === undefined ? undefined : `transport: certificate serial ${serial} revoked`;
  }
}

/** Returns a record of revocations that does not outlive the process. */
function inMemory(): KnownRevocations {
  const serials = new Set<string>();
  return {
    serials,
    remember(added) {
      for (const serial of added) serials.add(serial);
    },
  };
}

/** A revocation list whose file may be missing, in which case the list is empty. */
class OptionalList {
  readonly path: string;
  readonly #file: RevocationList;
  /**
   * The serial numbers that the file had when it was last readable. The set is the same object
   * until the file changes.
   */
  listed = NO_SERIALS;

  constructor(path: string) {
    this.path = path;
    this.#file = new RevocationList({ path });
  }

  /**
   * Reads the file if it has changed. Returns why it cannot be read, or undefined if it is readable
   * or missing.
   */
  reload(): string | undefined {
    if (!this.#file.mayExist) {
      this.listed = NO_SERIALS;
      return undefined;
    }
    const problem = this.#file.reload();
    if (problem === undefined) this.listed = this.#file.serials;
    return problem;
  }
}

/** A revocation list file, which is reloaded when it changes. */
class RevocationList {
  readonly #source: PemSource;
  readonly #files: ReloadingFiles;
  /**
   * The file's contents from which `serials` was parsed. It is undefined while the file is invalid,
   * so that each `reload` reports the error again.
   */
  #contents: readonly Buffer[] | undefined;
  /**
   * The serial numbers of the last valid content. A file that is deleted or damaged therefore makes
   * no certificate valid again.
   */
  serials = NO_SERIALS;

  constructor(source: PemSource) {
    this.#source = source;
    this.#files = new ReloadingFiles([source], REVOCATION_FILE);
  }

  get mayExist(): boolean {
    return this.#files.mayExist;
  }

  /** Reads the file if it has changed. Returns why it cannot be read, or undefined if it is valid. */
  reload(): string | undefined {
    try {
      this.#parseIfChanged();
      return undefined;
    } catch (error) {
      return describeError(error);
    }
  }

  #parseIfChanged(): void {
    const contents = this.#files.current();
    if (contents === this.#contents) return;
    this.#contents = undefined;
    try {
      this.serials = revokedSerials(contents[0]!);
    } catch (cause) {
      throw invalidTls(`${describeSource(this.#source)}: ${describeError(cause)}`, cause);
    }
    this.#contents = contents;
  }
}
