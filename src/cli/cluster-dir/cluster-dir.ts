/** Reads a cluster directory. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { describeError } from "../../base/errors.js";
import { type FileLimit, readLimitedFile } from "../../base/platform/node/limited-file.js";
import { clientUrlOf, type ListedMember, parseMemberList } from "../../base/addresses/member-list.js";
import { wallNow } from "../../base/platform/node/real-time.js";
import { COMMAND_ORGANIZATION } from "../../base/reports/security-page.js";
import { textOfFile } from "../../base/input/text-file.js";
import { mebibytes } from "../../base/units.js";
import { urlAsPathFault } from "../../base/addresses/url-as-path.js";
import { issue, type OwnAuthorities, readAuthorities } from "../../net/tls/index.js";
import { ClusterDirError, FILES, type Port } from "./layout.js";

const FILE_OF_FOLDER: FileLimit = { bytesMax: mebibytes(1), kind: "a file of a cluster directory" };

/** Each method throws ClusterDirError or TlsError for a file that is missing or invalid. */
export class ClusterDir {
  /** Absolute. */
  readonly path: string;

  constructor(path: string) {
    // A variable of the shell that is not set must not select the working directory, or leave a member open.
    const fault = path === "" ? "it is empty; give the folder that `walnut init` wrote" : urlAsPathFault(path);
    if (fault !== undefined) throw new ClusterDirError("CLUSTER_DIR_INVALID", `--cluster-dir: ${fault}`);
    this.path = resolve(path);
  }

  pathOf(file: string): string {
    return join(this.path, file);
  }

  read(file: string, limit = FILE_OF_FOLDER): Buffer {
    const path = this.pathOf(file);
    try {
      return readLimitedFile(path, limit);
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      if (code === "ENOENT" && this.#isOfApplication()) {
        const detail = `${this.path} has the certificate of an application, and is no cluster directory: give --cluster-dir the folder that \`walnut init\` wrote. An application's files are for --cacert, --cert and --key, and do not open the backup`;
        throw new ClusterDirError("CLUSTER_DIR_INVALID", detail, { cause });
      }
      const detail =
        code === "EACCES"
          ? `this user may not read ${path}: run as the owner of the folder, or give it to the member's user with chown -R`
          : `${path} ${code === "ENOENT" ? "does not exist" : `cannot be read (${describeError(cause)})`}: --cluster-dir must be a complete copy of the folder that \`walnut init\` wrote`;
      throw new ClusterDirError("CLUSTER_DIR_INVALID", detail, { cause });
    }
  }

  /** A file of lines. @throws ClusterDirError */
  text(file: string): string {
    return textOfFile(this.read(file), (why) => {
      throw new ClusterDirError("CLUSTER_DIR_INVALID", `${this.pathOf(file)} ${why}`);
    });
  }

  members(): ListedMember[] {
    return parseMemberList(this.text(FILES.members), (why) => {
      throw new ClusterDirError("CLUSTER_DIR_INVALID", `${this.pathOf(FILES.members)}: ${why}`);
    });
  }

  /** The client URLs, separated by commas. Undefined for a folder with only the authorities, such as the chart's Secret. */
  maybeEndpoints(): string | undefined {
    const has = (file: string): boolean => existsSync(this.pathOf(file));
    return !has(FILES.members) && has(FILES.client.keys) ? undefined : this.members().map(clientUrlOf).join(",");
  }

  authorities(port: Port): OwnAuthorities {
    const { certificates, keys } = FILES[port];
    return readAuthorities(
      { name: this.pathOf(certificates), bytes: this.read(certificates) },
      { name: this.pathOf(keys), bytes: this.read(keys) },
    );
  }

  /** A certificate for root, which stays in the memory of a command. Unlike a password, it needs no quorum to log in. */
  issueRoot(): { readonly cert: Buffer; readonly key: Buffer } {
    const request = { commonName: "root", organization: COMMAND_ORGANIZATION, uses: ["client"] } as const;
    const { cert, key } = issue(this.authorities("client").signer, request, wallNow());
    return { cert: Buffer.from(cert), key: Buffer.from(key) };
  }

  /** Whether `walnut certificate` has written the folder. */
  #isOfApplication(): boolean {
    return existsSync(this.pathOf("cert.pem")) && !existsSync(this.pathOf(FILES.client.certificates));
  }
}
