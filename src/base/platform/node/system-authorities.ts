/**
 * Reads the certificate authorities that this machine trusts.
 *
 * - On Linux they come from the same places as in Go: the first readable bundle, and all files in
 *   certain directories.
 * - Windows and macOS keep theirs in a certificate store, which Node reads. Node's built-in list is
 *   added there.
 * - `SSL_CERT_FILE` replaces the bundles, and `SSL_CERT_DIR` the directories. Either of them
 *   disables the certificate store.
 * - Node's `NODE_EXTRA_CA_CERTS` is always added.
 */
import { readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import * as tls from "node:tls";
import { decodeTextFile } from "../../input/text-file.ts";

const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt", // Debian, Ubuntu, Gentoo
  "/etc/pki/tls/certs/ca-bundle.crt", // Fedora, RHEL 6
  "/etc/ssl/ca-bundle.pem", // openSUSE
  "/etc/pki/tls/cacert.pem", // OpenELEC
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // CentOS, RHEL 7
  "/etc/ssl/cert.pem", // Alpine
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

/**
 * Returns the text of each readable file. It should be PEM, but nothing is checked, and a
 * certificate may be in several files.
 */
export function readSystemAuthorities(): string[] {
  const {
    SSL_CERT_FILE: certFile = "",
    SSL_CERT_DIR: certDirectories = "",
    NODE_EXTRA_CA_CERTS: extraFile = "",
  } = process.env;
  const bundlePaths = certFile === "" ? BUNDLES : [certFile];
  const directories = certDirectories === "" ? DIRECTORIES : certDirectories.split(delimiter);
  const usesCertificateStore = certFile === "" && certDirectories === "";

  const contents = [
    bundlePaths.map(maybeContentOf).find((content) => content !== undefined),
    maybeContentOf(extraFile),
    ...directories.flatMap(filesOf).map(maybeContentOf),
    ...(usesCertificateStore ? storedAuthorities() : []),
  ];
  return contents
    .filter((content) => content !== undefined)
    .map((content) => decodeTextFile(content).text);
}

/**
 * Returns the authorities of the certificate store on Windows and macOS, and Node's built-in
 * authorities.
 */
function storedAuthorities(): Buffer[] {
  if (process.platform !== "win32" && process.platform !== "darwin") return [];
  return [...tls.getCACertificates("system"), ...tls.rootCertificates].map((pem) =>
    Buffer.from(pem),
  );
}

/** Returns undefined if the path is empty, or if the file cannot be read. */
function maybeContentOf(path: string): Buffer | undefined {
  try {
    return path === "" ? undefined : readFileSync(path);
  } catch {
    return undefined;
  }
}

/** Returns the paths in a directory, or none if it cannot be read. */
function filesOf(directory: string): string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}
