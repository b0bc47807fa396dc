/**
 * Sends the requests of `walnut doctor` to one endpoint: etcd's calls, and HTTP requests for
 * `/metrics` and for Walnut's JSON "pages" under `/walnut/`. None of them writes to the cluster's
 * log.
 *
 * A sick member must not be able to fail or to hang the check. So no method rejects because of the
 * server, and each request ends within `callTimeoutMs`. A failure is returned as an `Unknown` with
 * its reason.
 */
import { TIMER_MS_MAX } from "../../../base/units.ts";
import { describeError } from "../../../base/errors.ts";
import { HOST_PATH, parseHostPage } from "../../../server/reports/host-page.ts";
import {
  byClock,
  EVENTS_PATH,
  parseEventRecord,
} from "../../../server/reports/incidents/events.ts";
import { wallNow } from "../../../base/platform/node/real-time.ts";
import { parseQuotaPage, QUOTAS_PATH } from "../../../server/reports/quota-page.ts";
import { SECURITY_PATH } from "../../../server/reports/security-page.ts";
import { fetchPage, GrpcOnlyError, usesTls } from "../../../client/http-page.ts";
import type { Member } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { Client, type ClientOptions } from "../../../client/client.ts";
import { tlsAdviceOf, unreachableIn } from "../../../client/unreachable.ts";
import { isTokenProblem } from "../../../client/calls/login.ts";
import { isTransient, RpcError } from "../../../client/errors.ts";
import {
  type Alarm,
  isKnown,
  type Journal,
  type KeysHash,
  type MemberState,
  type Unknown,
} from "../facts.ts";
import { parseBackupPage } from "./backup-page.ts";
import { parseJournal } from "./journal.ts";
import { Metrics } from "./metrics.ts";
import { type Sample, sampleOfMetrics, sampleOfStatus } from "./sample.ts";
import { parseSecurityPage } from "./security-page.ts";

/** What an endpoint has reported in the first round of requests. */
export interface Visit extends Pick<
  MemberState,
  "read" | "backup" | "security" | "quotas" | "events" | "host"
> {
  /** The probe, for further requests to the same endpoint. */
  readonly probe: EndpointProbe;
  readonly sample: Sample;
  /** The member list, as this member has it. */
  readonly list: { readonly clusterId: string; readonly members: readonly Member[] } | Unknown;
  readonly metrics: Metrics | Unknown;
}

/** The response to an HTTP request. */
interface Page {
  readonly status: number;
  readonly text: string;
}

/** The linearizable read that tests the quorum. It only counts a key, so any key would do. */
const TEST_READ = RangeRequest.create({ key: new TextEncoder().encode("health"), countOnly: true });

const NO_USER = "authentication is enabled, and no user is logged in";

/** Asks one endpoint for its facts. Close the probe after use. */
export class EndpointProbe implements Disposable {
  readonly endpoint: string;
  readonly #options: ClientOptions;
  readonly #client: Client;
  #needsLogin = false;
  #hasServedRead = false;

  /**
   * @param options the client's options. They must have a token instead of a user, if one is
   *   needed, because a login of the probe's own would double the time of a call.
   */
  constructor(endpoint: string, options: ClientOptions) {
    this.endpoint = endpoint;
    this.#options = options;
    this.#client = singleClient(endpoint, options);
  }

  /** Whether the member has rejected the token, or has asked for a token. */
  get needsLogin(): boolean {
    return this.#needsLogin;
  }

  /** Whether `visit` could read a key without a certificate and without a user. */
  get servesAnybody(): boolean {
    const { token, tls } = this.#options;
    if (!this.#hasServedRead || token) return false;
    const hasSentCertificate = tls?.cert !== undefined && usesTls(this.endpoint, this.#options);
    return !hasSentCertificate;
  }

  /**
   * Sends the first round of requests, which takes at most three timeouts. Its read waits for the
   * end of an election, so a later `sample` shows the result of that election.
   */
  async visit(): Promise<Visit | Unknown> {
    const { list, isUnreachable } = await this.list();
    if (isUnreachable && !isKnown(list)) return list;

    const [read, sample, metrics, backup, security, quotas, events, host] = await Promise.all([
      this.#read(),
      this.sample(),
      this.metrics(),
      this.backup(),
      this.#security(),
      this.quotas(),
      this.#events(),
      this.#host(),
    ]);
    if (!isKnown(sample)) return sample;
    return { probe: this, sample, read, list, metrics, backup, security, quotas, events, host };
  }

  /**
   * Reads the member's own copy of the member list, which needs no quorum. `isUnreachable` is set
   * if no connection could be made.
   */
  async list(): Promise<{ readonly list: Visit["list"]; readonly isUnreachable: boolean }> {
    try {
      const { header, members } = await this.#client.memberList(false);
      const clusterId = (header?.clusterId ?? 0n).toString(16);
      return { list: { clusterId, members }, isUnreachable: false };
    } catch (error) {
      if (isTokenProblem(error)) this.#needsLogin = true;
      const list = { unknown: reasonOf(error), connection: connectionFaultOf(error) };
      return { list, isUnreachable: unreachableIn(error) !== undefined };
    }
  }

  /**
   * Reads the member's status. If that fails, it takes the same values from the metrics, which need
   * no user. So it takes at most two timeouts.
   *
   * @param onRejected is called if the member has responded, but does not tell this user its status
   */
  async sample(onRejected?: () => void): Promise<Sample | Unknown> {
    try {
      return sampleOfStatus(await this.#client.status(this.endpoint));
    } catch (error) {
      if (isTokenProblem(error)) this.#needsLogin = true;
      if (isTokenProblem(error) || reasonOf(error).includes("permission denied")) onRejected?.();

      const metrics = await this.metrics();
      const sample = isKnown(metrics) ? sampleOfMetrics(metrics) : undefined;
      if (sample !== undefined) return sample;

      // The error of a failed connection names the endpoint already.
      const prefix = unreachableIn(error) === undefined ? `${this.endpoint}: ` : "";
      return { unknown: prefix + reasonOf(error), connection: connectionFaultOf(error) };
    }
  }

  /**
   * Reads the alarms from `/health`, for a user who may not read the status. That page names only
   * the first alarm, and not its member.
   */
  async alarms(): Promise<readonly Alarm[] | Unknown> {
    const health = await this.#health("serializable=true");
    if (!isKnown(health)) return health;
    if (health.failure === null) return [];

    const type = /^ALARM (\w+)/.exec(health.failure)?.[1];
    if (type === undefined) return { unknown: `/health: ${health.failure}` };
    return [{ type, member: null }];
  }

  /** Calls etcd's `HashKV`. The revision 0 stands for the newest revision. */
  async hash(revision: number): Promise<KeysHash | Unknown> {
    try {
      const { hash, compactRevision, header } = await this.#client.hashKv(this.endpoint, revision);
      return {
        value: hash,
        compactRevision,
        revision: revision === 0 ? (header?.revision ?? 0) : revision,
      };
    } catch (error) {
      return { unknown: reasonOf(error) };
    }
  }

  /**
   * Reads autopilot's journal, which lists its recent actions and what it waits for. Returns
   * undefined without autopilot, and without a response.
   */
  async journal(): Promise<Journal | undefined> {
    const page = await this.#fetchAsUser("/walnut/autopilot");
    return isKnown(page) && page.status === 200 ? parseJournal(page.text) : undefined;
  }

  async metrics(): Promise<Metrics | Unknown> {
    const page = await this.#fetch("/metrics");
    if (!isKnown(page)) return page;
    return page.status === 200 ? new Metrics(page.text) : unexpectedStatus("/metrics", page);
  }

  /** Reads the page on prefix quotas. Returns null if the member does not send it. */
  async quotas(): Promise<MemberState["quotas"]> {
    const page = await this.#fetchAsUser(QUOTAS_PATH);
    return isKnown(page) && page.status === 200 ? parseQuotaPage(page.text) : null;
  }

  /** Reads the page on the backup. Returns null if the member has no backup. */
  async backup(): Promise<MemberState["backup"]> {
    const page = await this.#fetchAsUser("/walnut/backup");
    if (!isKnown(page)) return page;
    if (page.status === 200) return parseBackupPage(page.text);
    return page.status === 404 ? null : unexpectedStatus("/walnut/backup", page);
  }

  close(): void {
    this.#client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Reads the member's events, and converts their times to this machine's clock. Returns null if
   * the member records no events, as with etcd.
   */
  async #events(): Promise<MemberState["events"]> {
    const askedAt = wallNow();
    const page = await this.#fetchAsUser(EVENTS_PATH);
    if (!isKnown(page)) return page;
    if (page.status === 401) return { unknown: NO_USER };
    if (page.status === 503) return { unknown: "the member has stopped serving" };
    const record = page.status === 200 ? parseEventRecord(page.text) : undefined;
    if (record === undefined) return null;

    // The member made the record at some time between the request and the response. So the clocks
    // differ only by as much as the record's time lies outside that interval.
    const madeAt = Math.min(Math.max(record.now, askedAt), wallNow());
    return { ...byClock(record, madeAt), aheadMs: record.now - madeAt };
  }

  /** Reads the member's page about its machine. Returns null if the member has no such page. */
  async #host(): Promise<MemberState["host"]> {
    const page = await this.#fetchAsUser(HOST_PATH);
    if (!isKnown(page)) return page;
    if (page.status === 200) return parseHostPage(page.text);
    if (page.status === 401) return { unknown: NO_USER };
    return page.status < 500 ? null : unexpectedStatus(HOST_PATH, page);
  }

  /**
   * Reads the page about ports and certificates, which only root gets. Returns null if the page
   * cannot be read.
   */
  async #security(): Promise<MemberState["security"]> {
    const page = await this.#fetchAsUser(SECURITY_PATH);
    return isKnown(page) && page.status === 200 ? parseSecurityPage(page.text) : null;
  }

  /**
   * Tries a linearizable read. A `failure` suggests that there is no quorum. An `Unknown` says
   * nothing about the quorum.
   */
  async #read(): Promise<MemberState["read"]> {
    try {
      await this.#client.range(TEST_READ);
      this.#hasServedRead = true;
      return { failure: null };
    } catch (error) {
      const reason = reasonOf(error);
      if (reason.includes("not supported for learner")) return { unknown: reason };
      if (isTransient(error)) return { failure: reason };

      // The user may not read the key. `/health` makes the same read with the server's own rights.
      const health = await this.#health("exclude=NOSPACE&exclude=CORRUPT");
      return isKnown(health) ? health : { unknown: reason };
    }
  }

  /** Reads etcd's `/health`. `failure` is the reason why the member is unhealthy, or null. */
  async #health(query: string): Promise<{ readonly failure: string | null } | Unknown> {
    const page = await this.#fetch("/health", `?${query}`);
    if (!isKnown(page)) return page;
    if (/"health":"true"/.test(page.text)) return { failure: null };

    const reason = /"reason":"([^"]+)/.exec(page.text)?.[1];
    return reason === undefined ? unexpectedStatus("/health", page) : { failure: reason };
  }

  /** Fetches a page with the user's token, if there is a token. */
  #fetchAsUser(path: string): Promise<Page | Unknown> {
    const { token } = this.#options;
    return this.#fetch(path, "", token ? { authorization: token } : {});
  }

  async #fetch(
    path: string,
    query = "",
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Page | Unknown> {
    try {
      const signal = timeoutSignal(this.#options.callTimeoutMs);
      return await fetchPage(this.endpoint, path + query, this.#options, signal, headers);
    } catch (error) {
      if (error instanceof GrpcOnlyError) return { unknown: error.message };
      return { unknown: `${path}: ${reasonOf(error)}` };
    }
  }
}

function unexpectedStatus(path: string, { status }: Page): Unknown {
  return { unknown: `${path}: HTTP status ${status}` };
}

/** Returns a client for one endpoint, which gives up on a connection after the dial timeout. */
export function singleClient(endpoint: string, options: ClientOptions): Client {
  return new Client({ ...options, endpoints: [endpoint], connectTimeoutMs: options.dialTimeoutMs });
}

/** Like `AbortSignal.timeout`, but it accepts fractions, and times that are negative or too long. */
export function timeoutSignal(ms: number): AbortSignal {
  return AbortSignal.timeout(Math.min(Math.max(0, Math.ceil(ms)), TIMER_MS_MAX));
}

function connectionFaultOf(error: unknown): Unknown["connection"] {
  const unreachable = unreachableIn(error);
  if (unreachable?.hasOtherProtocol === true) return "other-protocol";
  if (tlsAdviceOf(error) !== undefined) return "tls";
  return unreachable?.isRefused === true ? "refused" : undefined;
}

/** Describes why a request has failed. For a failure of TLS, it names the flag that helps. */
export function reasonOf(error: unknown): string {
  const connectionProblem = tlsAdviceOf(error) ?? unreachableIn(error)?.reason;
  if (connectionProblem !== undefined) return connectionProblem;

  const isTimeout =
    error instanceof Error &&
    (error.name === "TimeoutError" || error.message === "context deadline exceeded");
  if (isTimeout) return "no response in time";

  const text = error instanceof RpcError ? error.text : describeError(error);
  if (text.endsWith("user name is empty")) return NO_USER;
  if (text.endsWith("permission denied")) return "permission denied, the user needs the role root";
  return text;
}
