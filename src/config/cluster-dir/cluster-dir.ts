/**
 * Reads the files of a cluster directory.
 *
 * A secure etcd cluster needs many flags and certificates, which must fit together on all machines.
 * A cluster directory replaces them. `walnut init` writes it once, and the operator copies it to
 * every machine. It has the list of members, the shared settings, a certificate authority for each
 * port, root's password and the key of the backup (`layout.ts`).
 *
 * - A member derives its flags from the directory (`server.ts`), and issues its own certificates.
 * - A command issues itself a certificate for root. So whoever can read the directory controls the
 *   cluster, and an application must never get it.
 * - An application gets a client directory instead, which has only its certificate and the
 *   endpoints. `--cluster-dir` accepts that too, for commands that only connect.
 *
 * The commands in `commands/` change one copy of the directory. Walnut never distributes a change:
 * the operator copies it, and `walnut doctor` compares the copies (`fingerprints.ts`).
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  clientUrlOf,
  type ListedMember,
  parseMemberList,
} from "../../base/addresses/member-list.ts";
import { urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import { COMMAND_ORGANIZATION } from "../../base/certificates.ts";
import { describeError } from "../../base/errors.ts";
import { textOfFile } from "../../base/input/text-file.ts";
import { type FileLimit, readLimitedFile } from "../../base/platform/node/limited-file.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { mebibytes } from "../../base/units.ts";
import { issue, type OwnAuthorities, readAuthorities } from "../../net/tls/authority.ts";
import { CLIENT_FILES, FILES, isClientDir, type Port, rejectDirectory } from "./layout.ts";

const DEFAULT_FILE_LIMIT: FileLimit = {
  bytesMax: mebibytes(1),
  kind: "a file of a cluster directory",
};

/** A certificate and its private key, in PEM. */
interface PemKeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/**
 * A cluster directory or a client directory. Nothing is cached: each method reads its files again,
 * and throws ClusterDirError or TlsError for a file that is missing or invalid.
 */
export class ClusterDir {
  /** The absolute path of the directory. */
  readonly path: string;

  constructor(path: string) {
    // An empty path may come from a shell variable that is not set. It is rejected: it must not
    // select the working directory, nor count as a missing flag, which could start a member without
    // TLS and authentication.
    if (path === "") {
      rejectDirectory("--cluster-dir: it is empty; give the directory that `walnut init` wrote");
    }
    const problem = urlAsPathFault(path);
    if (problem !== undefined) rejectDirectory(`--cluster-dir: ${problem}`);
    this.path = resolve(path);
  }

  pathOf(file: string): string {
    return join(this.path, file);
  }

  /** Whether a file exists in the directory. */
  has(file: string): boolean {
    return existsSync(this.pathOf(file));
  }

  /** Returns the bytes of a file, which must not be larger than `limit`. */
  read(file: string, limit = DEFAULT_FILE_LIMIT): Buffer {
    try {
      return readLimitedFile(this.pathOf(file), limit);
    } catch (cause) {
      return rejectDirectory(this.#describeReadError(file, cause), { cause });
    }
  }

  /** Returns the content of a text file. */
  text(file: string): string {
    return textOfFile(this.read(file), (why) => rejectDirectory(`${this.pathOf(file)} ${why}`));
  }

  /** Returns the members that the file `members` lists. */
  members(): ListedMember[] {
    return parseMemberList(this.text(FILES.members), (why) =>
      rejectDirectory(`${this.pathOf(FILES.members)}: ${why}`),
    );
  }

  /**
   * Returns the client URLs of the members, separated by commas. Returns undefined for a directory
   * that has the authorities but no list of members, such as the Secret of the Helm chart.
   */
  maybeEndpoints(): string | undefined {
    if (isClientDir(this.path)) return this.#endpointsOfClientDir();
    if (!this.has(FILES.members) && this.has(FILES.client.keys)) return undefined;
    return this.members().map(clientUrlOf).join(",");
  }

  /** Returns the certificate authorities of a port whose private keys the directory has. */
  authorities(port: Port): OwnAuthorities {
    const { certificates, keys } = FILES[port];
    return readAuthorities(
      { name: this.pathOf(certificates), bytes: this.read(certificates) },
      { name: this.pathOf(keys), bytes: this.read(keys) },
    );
  }

  /**
   * Issues a certificate for root, which stays in the memory of a command. Unlike a login with a
   * password, it works without a quorum.
   */
  issueRoot(): PemKeyPair {
    const request = {
      commonName: "root",
      organization: COMMAND_ORGANIZATION,
      uses: ["client"],
    } as const;
    const { cert, key } = issue(this.authorities("client").signer, request, wallNow());
    return { cert: Buffer.from(cert), key: Buffer.from(key) };
  }

  /** Returns the certificate and the key with which a command connects. */
  clientKeyPair(): PemKeyPair {
    if (!isClientDir(this.path)) return this.issueRoot();
    return { cert: this.read(CLIENT_FILES.cert), key: this.read(CLIENT_FILES.key) };
  }

  /** Returns the CA certificates that a command verifies the members against. */
  serverAuthorities(): Buffer {
    return this.read(isClientDir(this.path) ? CLIENT_FILES.ca : FILES.client.certificates);
  }

  #endpointsOfClientDir(): string {
    // People edit this file, so the URLs may be separated by line breaks as well as by commas.
    const endpoints = this.text(CLIENT_FILES.endpoints).match(/[^\s,]+/g) ?? [];
    const areUrls = endpoints.length > 0 && endpoints.every((endpoint) => endpoint.includes(":"));
    if (!areUrls) {
      rejectDirectory(
        `${this.pathOf(CLIENT_FILES.endpoints)} must contain only the URLs of the members, such as https://10.0.0.1:2379,https://10.0.0.2:2379`,
      );
    }
    return endpoints.join(",");
  }

  #describeReadError(file: string, cause: unknown): string {
    const path = this.pathOf(file);
    const { code } = cause as NodeJS.ErrnoException;
    if (code === "ENOENT" && isClientDir(this.path)) return this.#describeMissingClientFile(file);
    if (code === "EACCES") {
      return `this user may not read ${path}: run as the owner of the directory, or give it to the member's user with chown -R`;
    }

    const problem =
      code === "ENOENT" ? "does not exist" : `cannot be read (${describeError(cause)})`;
    return `${path} ${problem}: --cluster-dir must be a complete copy of the directory that \`walnut init\` wrote`;
  }

  #describeMissingClientFile(file: string): string {
    if (file === CLIENT_FILES.endpoints) {
      return `${this.pathOf(file)} does not exist: write the URLs of the members into it, separated by commas`;
    }
    if (file === CLIENT_FILES.ca || file === CLIENT_FILES.key) {
      return `${this.pathOf(file)} does not exist: copy the whole directory that \`walnut certificate\` wrote`;
    }
    // The command needs a file that only a cluster directory has.
    return `${this.path} has the certificate of an application, which only connects to the cluster: give --cluster-dir the directory that \`walnut init\` wrote`;
  }
}
