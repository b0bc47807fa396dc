/**
 * Reloads changed files.
 *
 * Before each use, the files' metadata are compared, and the files are only read if they have changed. Metadata that
 * are as recent as the last read prove nothing: a file system's clock has limited resolution, and a second write
 * within one step may change neither time nor size. Such a file is read again until it is old enough.
 */
import { readFileSync, type Stats, statSync } from "node:fs";
import { describeError } from "../../base/errors.js";
import type { Log } from "../../base/platform/index.js";
import { wallNow } from "../../base/platform/node/real-time.js";
import { invalid, type TlsError } from "./errors.js";
import type { PemSource, TlsSettings } from "./settings.js";
import { type Pair, readPair } from "./x509/pair.js";
import { cleanPem, pemBlocks } from "./x509/pem.js";
import { systemAuthorities } from "./x509/system.js";
import { type TrustedCertificates, trustedFrom } from "./x509/trusted.js";

/** Longer than the clock resolution of any file system. */
const CLOCK_STEP_MS_MAX = 2_000;

type Outcome = { readonly texts: readonly Buffer[] } | { readonly error: TlsError };

/** The current contents of some files. */
export class RenewedFiles {
  readonly #sources: readonly PemSource[];
  #stamp: string | undefined;
  /** Last change of any file according to the file system, in milliseconds since 1970. */
  #changedAt = 0;
  #readAt = 0;
  #outcome: Outcome = { texts: [] };

  constructor(sources: readonly PemSource[]) {
    this.#sources = sources;
  }

  /**
   * Returns the same array as long as the contents do not change.
   *
   * @throws TlsError `TLS_INVALID` if a file cannot be read
   */
  current(): readonly Buffer[] {
    const stamp = this.#checkForChanges();
    const isOldEnough = Math.abs(this.#readAt - this.#changedAt) > CLOCK_STEP_MS_MAX;
    if (stamp !== this.#stamp || !isOldEnough) {
      this.#stamp = stamp;
      this.#readAt = wallNow();
      this.#outcome = sameOr(this.#outcome, this.#read());
    }
    if ("error" in this.#outcome) throw this.#outcome.error;
    return this.#outcome.texts;
  }

  #checkForChanges(): string {
    this.#changedAt = 0;
    return this.#sources
      .map((source) => {
        const stat = "pem" in source ? undefined : statOf(source.path);
        if (stat === undefined) return "none";
        this.#changedAt = Math.max(this.#changedAt, stat.ctimeMs);
        return `${stat.mtimeMs}/${stat.ctimeMs}/${stat.size}/${stat.ino}`;
      })
      .join(" ");
  }

  #read(): Outcome {
    try {
      return { texts: this.#sources.map(contentOf) };
    } catch (error) {
      return { error: error as TlsError };
    }
  }
}

/** Errors are reported when the file is read. */
function statOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function contentOf(source: PemSource): Buffer {
  if ("pem" in source) return Buffer.from(source.pem);
  try {
    return readFileSync(source.path);
  } catch (cause) {
    throw invalid(`${source.path} cannot be read: ${describeError(cause)}`, cause);
  }
}

function sameOr(before: Outcome, after: Outcome): Outcome {
  if ("error" in before || "error" in after) {
    const same = "error" in before && "error" in after && before.error.message === after.error.message;
    return same ? before : after;
  }
  const same =
    before.texts.length === after.texts.length && before.texts.every((text, i) => text.equals(after.texts[i]!));
  return same ? before : after;
}

export function describeSource(source: PemSource): string {
  return "pem" in source ? "the given PEM text" : source.path;
}

// ---- certificates and their keys ----------------------------------------------------------------------------------

/** The trusted authorities. */
export interface Authorities {
  /** PEM for OpenSSL; empty if the system's authorities are used. */
  readonly pem: readonly string[];
  readonly trusted: TrustedCertificates;
}

/** The files for one side of TLS; a client may have no certificate. */
export type CertificateSources = Pick<TlsSettings, "clientCertificate" | "clientKey" | "trustedAuthority"> &
  Partial<Pick<TlsSettings, "certificate" | "key">>;

/** The parsed files. */
export interface LoadedCertificates {
  /** Certificate for incoming connections. */
  readonly server: Pair | undefined;
  /** Certificate for outgoing connections. */
  readonly client: Pair | undefined;
  readonly authorities: Authorities;
}

/**
 * Loads certificates and reloads changed ones. If changed files are invalid, this is logged and the old certificates
 * remain in use.
 */
export class CertificateFiles {
  readonly #settings: CertificateSources;
  readonly #log: Log;
  readonly #files: RenewedFiles;
  #texts: readonly Buffer[];
  #material: LoadedCertificates;
  /** The last logged error, so that each is logged once and not for every connection. */
  #loggedError: string | undefined;

  /** @throws TlsError `TLS_INVALID` if a file cannot be read or the key does not match */
  constructor(settings: CertificateSources, log: Log) {
    this.#settings = settings;
    this.#log = log;
    this.#files = new RenewedFiles(this.#sources);
    this.#texts = this.#files.current();
    this.#material = materialOf(settings, this.#texts);
  }

  get #sources(): readonly PemSource[] {
    const { certificate, key, clientCertificate, clientKey, trustedAuthority } = this.#settings;
    return [certificate, key, clientCertificate, clientKey, trustedAuthority].filter((source) => source !== undefined);
  }

  get #fields(): Record<string, unknown> {
    const { certificate, key, trustedAuthority } = this.#settings;
    const named = { "cert-file": certificate, "key-file": key, "trusted-ca-file": trustedAuthority };
    return Object.fromEntries(
      Object.entries(named).flatMap(([name, source]) => (source === undefined ? [] : [[name, describeSource(source)]])),
    );
  }

  /** The current certificates. The same object as long as the files do not change. */
  current(): LoadedCertificates {
    try {
      const texts = this.#files.current();
      if (texts === this.#texts) return this.#material;
      this.#texts = texts;
      this.#material = materialOf(this.#settings, texts);
      this.#loggedError = undefined;
      this.#log.info("renewed certificates", this.#fields);
    } catch (error) {
      const why = describeError(error);
      if (why !== this.#loggedError) {
        this.#log.warn("failed to renew certificates; the old ones remain in use", { ...this.#fields, error: why });
      }
      this.#loggedError = why;
    }
    return this.#material;
  }
}

/** @param texts contents of the files: certificate, key, client certificate, client key, authority */
function materialOf(settings: CertificateSources, texts: readonly Buffer[]): LoadedCertificates {
  const { certificate, key, clientCertificate, clientKey, trustedAuthority } = settings;
  const left = [...texts];
  const pair = (one?: PemSource, other?: PemSource): Pair | undefined =>
    one === undefined || other === undefined ? undefined : pairOf([one, other], left.splice(0, 2));
  const server = pair(certificate, key);
  const client = pair(clientCertificate, clientKey) ?? server;
  const [file] = left;
  return { server, client, authorities: authoritiesOf(trustedAuthority, file) };
}

function authoritiesOf(source: PemSource | undefined, file: Buffer | undefined): Authorities {
  if (source === undefined || file === undefined) {
    return {
      pem: [],
      get trusted() {
        return systemAuthorities(); // loaded when the first certificate is verified
      },
    };
  }
  const blocks = pemBlocks(file);
  try {
    return { pem: blocks.map(cleanPem), trusted: trustedFrom(blocks) };
  } catch (cause) {
    throw invalid(`${describeSource(source)} contains no valid authority certificate: ${describeError(cause)}`, cause);
  }
}

function pairOf(sources: readonly PemSource[], [certificates, keys]: readonly Buffer[]): Pair {
  try {
    return readPair(certificates!, keys!);
  } catch (cause) {
    const names = sources.map(describeSource).join(" and ");
    throw invalid(`${names} are not a certificate and its key: ${describeError(cause)}`, cause);
  }
}
