/**
 * Gives the web page of `walnut open` the live views of a running cluster: its members, its keys
 * and its leases as they are now. A view is a JSON object that the page requests by name
 * (`views.ts`).
 *
 * A page that watches a cluster must not burden it, and must keep working when members hang. So a
 * request for one of these views never calls the cluster. It returns what is in memory, and keeps a
 * background task running that refreshes it (`on-demand-task.ts`). The page repeats its request at
 * least once a second. As a result:
 *
 * - the work for the cluster does not grow with the number of pages that show a view;
 * - no view waits for a member;
 * - the work ends a few seconds after the last page has stopped asking.
 *
 * The views `search`, `viewer` and `users` are the exceptions. Each request for them makes its own
 * calls to the cluster, so the page does not poll them.
 */
import type { ClientOptions } from "../../../client/client.ts";
import type { Connection } from "../../../readers/cluster/command-lines.ts";
import type { KeyWording, ServerLocation } from "../dependencies.ts";
import { idOfBytes } from "../name.ts";
import { keyParameter, numberParameter, type ViewRequest } from "../parameters.ts";
import { searchRequestOf } from "../search-view.ts";
import { undoSourceOfServer } from "../undo-commands.ts";
import type { SearchView } from "../views.ts";
import { ClusterAccess } from "./access.ts";
import { isPermissionDenied } from "./call-errors.ts";
import { Checkup } from "./cluster/checkup.ts";
import { HeaviestClients } from "./cluster/heaviest-clients.ts";
import { MemberMonitor } from "./cluster/member-monitor.ts";
import { OwnConnections } from "./cluster/own-connections.ts";
import { FollowerCache } from "./keys/follower-cache.ts";
import { KeyVersions, type VersionsStart } from "./keys/key-versions.ts";
import { DENIED_KEY_VIEW, liveKeyView } from "./keys/key-view.ts";
import { Leases } from "./keys/leases.ts";
import { Listing } from "./keys/listing.ts";
import { Previews } from "./keys/previews.ts";
import { searchServer } from "./keys/search.ts";
import { type LogAccess, VersionRequests } from "./keys/version-requests.ts";
import type { OnBug } from "./on-demand-task.ts";
import { type IssuedCertificate, readUsersView } from "./users/users.ts";
import { mayRead, mayWrite, maybeUserName, readableRanges, readViewer } from "./users/viewer.ts";
import type {
  BrowseView,
  ClusterView,
  LeasesView,
  LiveKeyView,
  UsersView,
  ViewerView,
} from "./views.ts";

/** The view `viewer` lists what the user may read. It is null if the user may do everything. */
type LiveView =
  | ClusterView
  | BrowseView
  | LiveKeyView
  | LeasesView
  | SearchView
  | UsersView
  | ViewerView
  | null;

interface LiveOptions {
  /** The options of the client, with the endpoints that the user has named. */
  readonly client: ClientOptions;
  /** The flags with which the commands on the page reach the cluster. */
  readonly connection: Connection;
  readonly wording: KeyWording;
  /**
   * Reads the certificates that the authority in `--cluster-dir` has issued; undefined without that
   * flag.
   */
  readonly issued?: (() => readonly IssuedCertificate[]) | undefined;
  /** Without it, the versions of a key have no users and times. */
  readonly logAccess?: LogAccess | undefined;
  readonly onBug: OnBug;
}

/** The parameters that live views can have. */
interface LiveParameters {
  /** The key or the prefix to show. */
  readonly key: Uint8Array;
  /** The first row of a page of `browse`. */
  readonly from: Uint8Array;
  /** The number of leases before a page of `leases`. */
  readonly skip: number;
  /** Which versions the view `key` reads, from the parameters `before` and `deleted`. */
  readonly versionsStart: VersionsStart;
}

/** Close it after use. */
export class LiveCluster {
  readonly #options: LiveOptions;
  readonly #ownConnections = new OwnConnections();
  readonly #access: ClusterAccess;

  // The parts of the view `cluster`.
  readonly #monitor: MemberMonitor;
  readonly #checkup: Checkup;
  readonly #heaviestClients: HeaviestClients;

  // The parts of the views `browse`, `key` and `leases`.
  readonly #listings: FollowerCache<Listing>;
  readonly #keyVersions: FollowerCache<KeyVersions>;
  readonly #versionRequests = new Map<KeyVersions, VersionRequests>();
  readonly #previews: Previews;
  readonly #leases: Leases;

  /** The named endpoint that responded first. It is used while no voter is known to respond. */
  #fallbackEndpoint: string;
  /** The user's permissions, as read when a page was last loaded. Null means no restriction. */
  #viewer: ViewerView | null = null;
  /** Resolves when all searches so far have ended. Searches run one after another. */
  #searchQueueEnd: Promise<unknown> = Promise.resolve();

  private constructor(options: LiveOptions) {
    const { client, connection, wording, onBug } = options;
    const access = new ClusterAccess(client);
    this.#options = options;
    this.#access = access;
    this.#fallbackEndpoint = access.namedUrls[0]!;

    this.#monitor = new MemberMonitor(access, onBug);
    this.#checkup = new Checkup(access, this.#monitor, connection, onBug);
    this.#heaviestClients = new HeaviestClients(access, this.#monitor, this.#ownConnections, onBug);

    this.#listings = new FollowerCache(access, onBug);
    this.#keyVersions = new FollowerCache(access, onBug);
    this.#previews = new Previews(access, onBug);
    this.#leases = new Leases(wording, access, onBug);
  }

  /**
   * Resolves as soon as one of the named endpoints has responded.
   *
   * @throws the RpcError or UnreachableError of the first endpoint, if no endpoint responds
   */
  static async open(options: LiveOptions): Promise<LiveCluster> {
    const live = new LiveCluster(options);
    try {
      const probes = live.#access.namedUrls.map((endpoint) => live.#probe(endpoint));
      live.#fallbackEndpoint = await Promise.any(probes);
    } catch (error) {
      live.close();
      throw (error as AggregateError).errors[0];
    }

    // Find the other members now, while this endpoint responds.
    live.#monitor.task.demand();
    return live;
  }

  /**
   * The server for the views that need a copy of the database. Its `client` and `endpoint` are
   * getters, so each copy is made from a member that responds at that time.
   */
  get location(): ServerLocation {
    const access = this.#access;
    const bestEndpoint = (): string => this.#bestEndpoint();
    return {
      name: this.#options.client.endpoints.join(","),
      connection: this.#options.connection,
      get client() {
        return access.client;
      },
      get endpoint() {
        return bestEndpoint();
      },
    };
  }

  /**
   * Returns a view. Returns undefined if there is no such live view, or if a parameter is invalid.
   *
   * @param signal ends a search
   * @throws RpcError if a search fails, or if the users cannot be read
   */
  read(
    { view, parameters }: ViewRequest,
    signal: AbortSignal,
  ): LiveView | Promise<LiveView> | undefined {
    // Every view needs to know which members respond.
    this.#monitor.task.demand();
    if (view === "search") return this.#search(parameters, signal);

    const liveParameters = liveParametersOf(parameters);
    if (liveParameters === undefined) return undefined;
    const { key, from, skip, versionsStart } = liveParameters;

    switch (view) {
      case "cluster":
        return this.#clusterView();
      case "browse":
        return this.#browseView(key, from);
      case "key": {
        // With `find`, the page only tries whether a text from its search field is a key. A key
        // that the user may not read is not requested, because `doctor` would report the denial.
        const isDenied =
          parameters.has("find") && this.#viewer !== null && !mayRead(this.#viewer, key);
        if (isDenied) return DENIED_KEY_VIEW;
        if (key.length === 0) return undefined;
        // `stamp` identifies the versions that the page already has (`keys/key-view.ts`).
        return this.#keyView(key, versionsStart, parameters.get("stamp"));
      }
      case "leases":
        return this.#leases.view(skip);
      case "viewer":
        return this.#readViewer();
      case "users":
        return readUsersView(this.#options.wording, this.#access.client, this.#options.issued?.());
      default:
        return undefined;
    }
  }

  /** Ends all background tasks, and closes the connections. */
  close(): void {
    this.#monitor.task.close();
    this.#checkup.task.close();
    this.#heaviestClients.task.close();
    this.#listings.close();
    this.#keyVersions.close();
    for (const { task } of this.#versionRequests.values()) task.close();
    this.#previews.task.close();
    this.#leases.close();
    this.#ownConnections.close();
    this.#access.close();
  }

  /** Resolves with the endpoint if a member responds there. */
  async #probe(endpoint: string): Promise<string> {
    try {
      await this.#access.client.status(endpoint);
    } catch (error) {
      // Some versions tell their status only to root. Another user's page can do without it.
      const isDeniedToUser =
        isPermissionDenied(error) && maybeUserName(this.#options.client) !== undefined;
      if (!isDeniedToUser) throw error;
    }
    return endpoint;
  }

  /** Returns the URL of a voter that responds and may get the token. A named URL is preferred. */
  #bestEndpoint(): string {
    const { namedUrls } = this.#access;
    const urls = this.#monitor.respondingEndpoints
      .filter(({ isAnonymous, sample }) => !isAnonymous && !sample.isLearner)
      .map(({ url }) => url);
    return urls.find((url) => namedUrls.includes(url)) ?? urls[0] ?? this.#fallbackEndpoint;
  }

  #clusterView(): ClusterView {
    this.#checkup.task.demand();
    this.#heaviestClients.task.demand();
    return {
      members: this.#monitor.members,
      revision: this.#monitor.revision,
      writes: this.#monitor.writeRates,
      checkup: this.#checkup.view,
      clients: this.#heaviestClients.view,
    };
  }

  #browseView(prefix: Uint8Array, from: Uint8Array): BrowseView {
    // A follower keeps its model, here a `Listing`, current through a watch
    // (`keys/key-follower.ts`). Its `view` says whether it is keeping up.
    const { model: listing, view: following } = this.#listings.follow(
      `${idOfBytes(prefix)} ${idOfBytes(from)}`,
      () => new Listing(this.#options.wording, prefix, from),
    );
    const listingView = listing.view(
      (id) => this.#leases.lease(id),
      (key, revision) => this.#previews.preview(key, revision),
    );
    return { following, ...listingView };
  }

  #keyView(key: Uint8Array, start: VersionsStart, knownStamp: string | null): LiveKeyView {
    const { wording, connection } = this.#options;
    const follower = this.#keyVersions.follow(
      `${idOfBytes(key)} ${start.before} ${start.deleted}`,
      () => new KeyVersions(key, start),
    );
    const undoSource = {
      ...undoSourceOfServer(connection, this.#bestEndpoint()),
      isDenied: this.#viewer !== null && !mayWrite(this.#viewer, key),
    };
    const requests = this.#maybeRequestsOf(follower.model);
    return liveKeyView(
      { wording, leases: this.#leases, undoSource, requests },
      follower,
      knownStamp,
    );
  }

  #maybeRequestsOf(versions: KeyVersions): VersionRequests | undefined {
    const { logAccess, onBug } = this.#options;
    if (logAccess === undefined) return undefined;
    for (const [oldVersions, { task }] of this.#versionRequests) {
      if (!task.isRunning) this.#versionRequests.delete(oldVersions);
    }
    return this.#versionRequests.getOrInsertComputed(
      versions,
      () => new VersionRequests(versions.range.key, logAccess, onBug),
    );
  }

  async #readViewer(): Promise<ViewerView | null> {
    const { wording, client } = this.#options;
    this.#viewer = await readViewer(wording, this.#access.client, maybeUserName(client));
    return this.#viewer;
  }

  #search(parameters: URLSearchParams, signal: AbortSignal): Promise<SearchView> | undefined {
    const request = searchRequestOf(parameters);
    if (request === undefined) return undefined;

    const ranges = this.#viewer === null ? undefined : readableRanges(this.#viewer);
    const search = this.#searchQueueEnd.then(() =>
      searchServer(this.#options.wording, this.#access.client, request, signal, ranges),
    );
    // The caller gets the error of its search. The next search runs regardless.
    this.#searchQueueEnd = search.catch(() => undefined);
    return search;
  }
}

/** Returns undefined if a parameter is invalid, even if the view does not use it. */
function liveParametersOf(parameters: URLSearchParams): LiveParameters | undefined {
  const key = keyParameter(parameters, "key");
  const from = keyParameter(parameters, "from");
  const skip = numberParameter(parameters, "skip", 0);
  if (key === undefined || from === undefined || skip === undefined) return undefined;

  // These parameters are optional. Each is the revision of a change, which is at least 2.
  const before = numberParameter(parameters, "before");
  const deleted = numberParameter(parameters, "deleted");
  if (parameters.has("before") && !isRevisionOfChange(before)) return undefined;
  if (parameters.has("deleted") && !isRevisionOfChange(deleted)) return undefined;

  return { key, from, skip, versionsStart: { before, deleted } };
}

function isRevisionOfChange(revision: number | undefined): boolean {
  return revision !== undefined && revision > 1;
}
