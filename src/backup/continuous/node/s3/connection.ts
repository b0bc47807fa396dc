/**
 * Owns the AWS SDK's client for the bucket of a backup, and repeats failed requests.
 *
 * The SDK's own retries are switched off. It would also repeat a request that has hung, and it
 * forgets the region to which it was redirected.
 *
 * A client is created for the first request, and replaced if the bucket turns out to be in another
 * region, if a setting is invalid, or if the credentials are missing or rejected. Only a new client
 * reads the credentials again: if they have no expiry, the old client would keep them for ever.
 */
import { createHash } from "node:crypto";
import { clearTimeout, setTimeout } from "../../../../base/platform/node/real-time.ts";
import { BackupError } from "../../../service/errors.ts";
import { stoppedError } from "../stores.ts";
import {
  checkEndpoint,
  ensureHome,
  readEnvironment,
  type Encryption,
  type S3Environment,
} from "./environment.ts";
import {
  failureOf,
  isAuthFailure,
  isTransient,
  malformedResponse,
  type Failure,
} from "./failures.ts";
import { maybeAuthoritiesOf, readProfile, usesPathStyle, type Profile } from "./profile.ts";
import { S3Error, type Purpose } from "./s3-error.ts";
import { S3Client, type S3ClientConfig } from "./sdk.ts";
import {
  credentialsAdvice,
  describeCredentials,
  describeEndpoint,
  firstSetVariable,
  type Endpoint,
  type SettingSources,
} from "./setting-sources.ts";
import { PROXY_ENV, Transport } from "./transport.ts";
import { Watchdog } from "./watchdog.ts";

/** The attempts for one request. They are few, because the backup's writer retries by itself. */
const DEFAULT_ATTEMPTS = 3;
/** The longest pause before the second attempt. It doubles for each further attempt. */
const FIRST_PAUSE_MS = 100;
/**
 * The region if none is set. AWS responds in this region for every bucket, and names the bucket's
 * real region. Most other storages accept it.
 */
const DEFAULT_REGION = "us-east-1";
/** The statuses with which a storage responds to a request for the wrong region. */
const WRONG_REGION_STATUSES = [301, 307, 400];
/** Only a secret of at least this length is masked in messages. */
const MASKED_LENGTH_MIN = 8;

/** Without a logger, the SDK prints warnings between the lines of the server's log. */
const SILENT_LOGGER = { debug() {}, info() {}, warn() {}, error() {} };

/** The configuration of a client. The SDK passes it on to the credential providers, too. */
type ClientConfig = S3ClientConfig & {
  /** Makes the providers read their files again. */
  readonly ignoreCache?: true;
  /** The configuration for the clients of SSO, which take no other setting. */
  readonly clientConfig?: { readonly requestHandler: Transport };
};

export class Connection {
  readonly #url: string;
  readonly #bucket: string;
  readonly #stallMs: number;
  readonly #environment: S3Environment;
  readonly #transport: Transport;

  /** The current client. If it is undefined, the next attempt creates a client. */
  #client: Promise<S3Client> | undefined;
  /**
   * The region of the settings or of the instance. Credentials are requested from STS there, since
   * a private network may reach no other region.
   */
  #ownRegion: string | undefined;
  /** The region of the bucket. It differs from `#ownRegion` after a redirect. */
  #bucketRegion: string | undefined;
  /**
   * How far the storage's clock is ahead of ours, as the SDK has measured it. A new client keeps
   * it.
   */
  #clockOffsetMs = 0;

  // The next four fields are only for messages, and are set before the first request is sent.
  /** Undefined for AWS. */
  #endpoint: Endpoint | undefined;
  #profile: Profile = { title: "the AWS profile", values: undefined };
  #credentialsSource = "";
  /** The texts to mask in the storage's responses. */
  #secrets: readonly string[] = [];

  /** The functions with which `close` rejects the calls that are waiting. */
  readonly #pendingRejects = new Set<(error: Error) => void>();
  #isClosed = false;

  /** @throws BackupError `BACKUP_SETTING_INVALID` for a variable of the environment */
  constructor(url: string, bucket: string, stallMs: number) {
    this.#url = url;
    this.#bucket = bucket;
    this.#stallMs = stallMs;
    this.#environment = readEnvironment(process.env);
    ensureHome(process.env);
    this.#ownRegion = this.#environment.region;
    this.#bucketRegion = this.#ownRegion;
    this.#transport = new Transport(stallMs);
  }

  /** The fields to add to each request that begins an object. */
  get encryption(): Encryption {
    return this.#environment.encryption;
  }

  /**
   * Sends a request. It is repeated after a transient failure, after a redirect to another region,
   * and once with new credentials.
   *
   * @throws S3Error, or BackupError `BACKUP_STOPPED` or `BACKUP_SETTING_INVALID`
   */
  async request<Result>(
    purpose: Purpose,
    send: (client: S3Client) => Promise<Result>,
    attemptsMax = DEFAULT_ATTEMPTS,
  ): Promise<Result> {
    // A client that is created for this request has just read its credentials.
    let mayHaveStaleCredentials = this.#client !== undefined;
    for (let attempt = 1; ; attempt++) {
      if (this.#isClosed) throw stoppedError(this.#url);
      this.#client ??= this.#createClient();
      const usedClient = this.#client;
      const usedRegion = this.#bucketRegion;
      const outcome = await this.#attempt(usedClient, send);
      if ("result" in outcome) return outcome.result;
      const { failure } = outcome;

      // Drop a client with the wrong region or credentials, unless another request has done so.
      const isRedirected = namesOtherRegion(failure, usedRegion);
      if (isRedirected) this.#bucketRegion = failure.region;
      const needsNewClient = isRedirected || isAuthFailure(failure);
      if (needsNewClient && this.#client === usedClient) this.#client = undefined;

      // Decide whether to try again. A provider of credentials that hangs gets no second attempt.
      const triesNewCredentials =
        mayHaveStaleCredentials && isAuthFailure(failure) && failure.code !== "StallError";
      if (triesNewCredentials) mayHaveStaleCredentials = false;
      const isWorthRetrying = isRedirected || triesNewCredentials || isTransient(failure);
      if (!isWorthRetrying || attempt >= attemptsMax) throw this.errorFor(failure, purpose);

      if (isTransient(failure)) {
        const jitter = 0.5 + Math.random() / 2;
        await this.#pause(FIRST_PAUSE_MS * 2 ** (attempt - 1) * jitter);
      }
    }
  }

  /** Returns the error for a failure. After `close`, every failure is `BACKUP_STOPPED`. */
  errorFor(failure: Failure, purpose: Purpose): BackupError {
    if (this.#isClosed) return stoppedError(this.#url);
    return new S3Error(failure, purpose, this.#settingSources());
  }

  /** Returns the error for a successful response that real S3 would never give. */
  malformedResponseError(message: string, purpose: Purpose): BackupError {
    return this.errorFor(malformedResponse(message), purpose);
  }

  /** Returns the failure for an error that was thrown outside of `request`, with secrets masked. */
  failureOf(error: unknown): Failure {
    return failureOf(error, this.#secrets);
  }

  /** Cancels all requests. */
  close(): void {
    this.#isClosed = true;
    this.#transport.close();
    for (const reject of this.#pendingRejects) reject(stoppedError(this.#url));
  }

  #settingSources(): SettingSources {
    const isPlainHttp = this.#endpoint?.origin.startsWith("http:") === true;
    const proxyVariable = isPlainHttp ? "HTTP_PROXY" : "HTTPS_PROXY";
    return {
      endpoint: this.#endpoint,
      authorities: this.#authoritiesSetting(),
      proxy: firstSetVariable(PROXY_ENV ?? {}, [proxyVariable.toLowerCase(), proxyVariable]),
      credentials: this.#credentialsSource,
      credentialsAdvice: credentialsAdvice(process.env, this.#profile),
    };
  }

  #authoritiesSetting(): string | undefined {
    if (this.#environment.ca !== undefined) return "AWS_CA_BUNDLE";
    const { title, values } = this.#profile;
    return values?.["ca_bundle"] === undefined ? undefined : `ca_bundle in ${title}`;
  }

  /** Sends a request once. It throws only for an invalid setting, and after `close`. */
  async #attempt<Result>(
    pendingClient: Promise<S3Client>,
    send: (client: S3Client) => Promise<Result>,
  ): Promise<{ readonly result: Result } | { readonly failure: Failure }> {
    let client: S3Client | undefined;
    try {
      client = await this.#unlessClosed(this.#withCredentials(pendingClient), this.#stallMs);
      return { result: await this.#unlessClosed(send(client)) };
    } catch (error) {
      if (error instanceof BackupError) {
        // The next request reads the profile again, so a corrected profile needs no restart.
        this.#client = undefined;
        throw error;
      }
      const lacksCredentials = client === undefined;
      return { failure: failureOf(error, this.#secrets, lacksCredentials) };
    } finally {
      this.#clockOffsetMs = client?.config.systemClockOffset ?? this.#clockOffsetMs;
    }
  }

  /**
   * Returns the client once it has credentials. The request would fetch them, too, but their
   * failure would then look like a failure of the storage.
   */
  async #withCredentials(pendingClient: Promise<S3Client>): Promise<S3Client> {
    const client = await pendingClient;
    const credentials = await client.config.credentials();
    const { secretAccessKey, sessionToken = "" } = credentials;
    this.#credentialsSource = describeCredentials(credentials, process.env, this.#profile);
    this.#secrets = [secretAccessKey, sessionToken].filter(
      (secret) => secret.length >= MASKED_LENGTH_MIN,
    );
    return client;
  }

  async #createClient(): Promise<S3Client> {
    // 1. Read the settings of the profile that the SDK ignores.
    const profile = await readProfile();
    this.#profile = profile;
    this.#transport.ca = this.#environment.ca ?? maybeAuthoritiesOf(profile);

    // 2. Let a client without settings find the endpoint and the region, by the SDK's own rules.
    const defaults = new S3Client({ logger: SILENT_LOGGER }).config;
    const endpoint = await defaults.serviceConfiguredEndpoint?.();
    const endpointSetting =
      firstSetVariable(process.env, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]) ??
      `endpoint_url in ${profile.title}`;
    checkEndpoint(endpoint, endpointSetting);
    this.#endpoint =
      endpoint === undefined
        ? undefined
        : describeEndpoint(endpoint, endpointSetting, this.#bucket);
    this.#ownRegion ??= await defaults.region().catch(() => DEFAULT_REGION);
    this.#bucketRegion ??= this.#ownRegion;

    // 3. Take the provider of credentials from a client for this machine's own region.
    const { credentials } = new S3Client({
      region: this.#ownRegion,
      requestHandler: this.#transport,
      clientConfig: { requestHandler: this.#transport },
      logger: SILENT_LOGGER,
      ignoreCache: true,
    } as ClientConfig).config;

    // 4. Create the client for the bucket. Storages other than AWS seldom have a DNS name for each
    //    bucket, so by default they get the bucket in the path.
    const forcePathStyle =
      this.#environment.usesPathStyle ?? usesPathStyle(profile) ?? !isAwsEndpoint(endpoint);
    const client = new S3Client({
      region: this.#bucketRegion,
      credentials,
      forcePathStyle,
      requestHandler: this.#transport,
      maxAttempts: 1,
      systemClockOffset: this.#clockOffsetMs,
      expectContinueHeader: false,
      // Many storages reject the SDK's CRC headers. All of them check Content-MD5.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      logger: SILENT_LOGGER,
      ignoreCache: true,
    } as ClientConfig);
    client.middlewareStack.add(
      (next) => (call) => {
        addContentMd5(call.request as UnsignedRequest);
        return next(call);
      },
      { step: "build", priority: "low" },
    );
    return client;
  }

  /** Settles like `work`, but rejects at `close`, or after `timeoutMs` if that is given. */
  #unlessClosed<Result>(work: Promise<Result>, timeoutMs?: number): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const fail = (error: Error): void => {
      stopWatching();
      reject(error);
    };
    const watchdog = new Watchdog(fail);
    const stopWatching = (): void => {
      watchdog.end();
      this.#pendingRejects.delete(fail);
    };

    this.#pendingRejects.add(fail);
    if (timeoutMs !== undefined) watchdog.expectProgress(timeoutMs);
    work.then(resolve, reject).finally(stopWatching).catch(reject);
    return promise;
  }

  async #pause(ms: number): Promise<void> {
    const pause = Promise.withResolvers<void>();
    const timer = setTimeout(pause.resolve, ms);
    await this.#unlessClosed(pause.promise).finally(() => clearTimeout(timer));
  }
}

/** Whether a failure says that the bucket is in another region than the request has used. */
function namesOtherRegion({ status, region }: Failure, usedRegion: string | undefined): boolean {
  if (status === undefined || !WRONG_REGION_STATUSES.includes(status)) return false;
  return region !== undefined && region !== usedRegion;
}

/** Whether requests go to AWS. Without an endpoint, they do. */
function isAwsEndpoint(endpoint: string | undefined): boolean {
  return endpoint === undefined || /\.amazonaws\.com(?:\.cn)?$/.test(new URL(endpoint).hostname);
}

/** The SDK's `HttpRequest` before it is signed, while its headers may still change. */
interface UnsignedRequest {
  readonly method: string;
  readonly query: object;
  headers: Record<string, string>;
  readonly body?: string | Uint8Array;
}

/** Adds Content-MD5 to objects, parts and the list of DeleteObjects, in place of the SDK's CRC. */
function addContentMd5(request: UnsignedRequest): void {
  const needsChecksum = request.method === "PUT" || "delete" in request.query;
  if (!needsChecksum) return;
  request.headers = Object.fromEntries(
    Object.entries(request.headers).filter(([name]) => !/^x-amz-(?:sdk-)?checksum-/.test(name)),
  );
  request.headers["content-md5"] = createHash("md5")
    .update(request.body ?? "")
    .digest("base64");
}
