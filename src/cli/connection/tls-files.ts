/**
 * Reads a client's certificate, private key and CA certificates. They come from the files that the
 * flags name, or else from the cluster directory.
 */
import type { ClientOptions } from "../../client/client.ts";
import { PEM_FILE, readLimitedFile } from "../../base/platform/node/limited-file.ts";
import { describeError } from "../../base/errors.ts";
import type { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import type { TlsFileFlags } from "../../config/environment/global-flag-table.ts";
import { badArguments, localPath } from "../io/failure.ts";

/** The flags that concern TLS, with what only a command has. */
export interface TlsFlags extends TlsFileFlags {
  /** The cluster directory, which supplies the files that the flags do not name. */
  readonly clusterDir?: ClusterDir | undefined;
  /**
   * Receives a warning if the client's certificate is expired or not yet valid. The server would
   * only close the connection, without giving the reason.
   */
  readonly warn?: (sentence: string) => void;
}

/** Go's messages for a file that cannot be opened, by the system's error code. */
const GO_OPEN_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
};

/**
 * Returns the client's settings for TLS. The files are checked now, so that an invalid file does
 * not show up only as a failed connection.
 *
 * Returns undefined if no flag selects TLS and there is no cluster directory. An `https://`
 * endpoint is then verified against the system's CAs. As in etcdctl, `anyServer` alone does not
 * change that.
 *
 * @throws CommandFailure if a file cannot be read or is invalid
 */
export async function readTls(flags: TlsFlags): Promise<ClientOptions["tls"]> {
  const { files, isOffByDefault, anyServer, serverName, clusterDir, warn } = flags;
  const { cert, key, cacert } = files;
  const namesFile = cert !== "" || key !== "" || cacert !== "";
  const usesTls = namesFile || serverName !== "" || !isOffByDefault || clusterDir !== undefined;
  if (!usesTls) return undefined;
  if ((cert === "") !== (key === "")) {
    throw badArguments(`KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`);
  }

  const { checkAuthorities, checkCertificateAndKey } = await import("./tls-checks.ts");

  const identity =
    cert === ""
      ? clusterDir?.clientKeyPair()
      : { cert: readPemFile("the certificate", cert), key: readPemFile("the private key", key) };
  if (identity !== undefined) {
    const problem = failAsBadArguments(() => checkCertificateAndKey(identity.cert, identity.key));
    if (problem !== undefined) {
      warn?.(
        `the certificate ${cert || "of the cluster directory"} ${problem}: replace it, or correct the clock of this machine`,
      );
    }
  }

  const ca =
    cacert === "" ? clusterDir?.serverAuthorities() : readPemFile("the CA certificates", cacert);
  if (ca !== undefined) failAsBadArguments(() => checkAuthorities(ca));

  return {
    anyServer,
    ...identity,
    ...(ca === undefined ? {} : { ca }),
    ...(serverName === "" ? {} : { serverName }),
  };
}

/** Runs a check, and turns its error into the failure of a command with wrong arguments. */
function failAsBadArguments<Value>(check: () => Value): Value {
  try {
    return check();
  } catch (cause) {
    throw badArguments(describeError(cause), { cause });
  }
}

/**
 * Reads a file, and reports a failure in Go's words.
 *
 * @param label what the file is, for the error if its path is a URL
 */
function readPemFile(label: string, givenPath: string): Buffer {
  const path = localPath(label, givenPath);
  try {
    return readLimitedFile(path, PEM_FILE);
  } catch (cause) {
    const { code = "", message } = cause as NodeJS.ErrnoException;
    if (code === "EISDIR") throw badArguments(`read ${path}: is a directory`, { cause });
    throw badArguments(`open ${path}: ${GO_OPEN_ERRORS[code] ?? message}`, { cause });
  }
}
