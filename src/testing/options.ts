/** The options of members in memory, with their defaults for tests. */
import { withoutUndefined } from "../base/input/optional.ts";
import { WALNUT_OPTIONS, type OptionTable } from "../embedding/options/forms.ts";
import type { EtcdVersion } from "../base/versions/server.ts";
import type { ServerOptions } from "../host/options.ts";
import { rejectUnknownOptions } from "./option-names.ts";

/**
 * Options of `startEtcd`: those of `Walnut.start` that make sense for a member in memory. All are
 * optional.
 */
export type StartEtcdOptions = Pick<
  ServerOptions,
  "listenClientUrls" | "clientLimits" | "auth" | "http" | "member" | "log"
> & {
  /** The version of etcd to act as; 3.6 by default. */
  readonly emulate?: EtcdVersion | undefined;
  /**
   * The keys to begin with: an object, or the path of a file or directory that `walnut import`
   * reads. In an object, text and bytes are stored as they are, and anything else as JSON.
   */
  readonly seed?:
    | Readonly<Record<string, unknown>>
    | string
    | { readonly href: string }
    | undefined;
};

/** The names are the keys of a record, so that the compiler checks that none is missing. */
const OPTION_NAMES: Readonly<Record<keyof StartEtcdOptions, true>> = {
  listenClientUrls: true,
  clientLimits: true,
  auth: true,
  http: true,
  member: true,
  log: true,
  emulate: true,
  seed: true,
};

/** The path of the data directory on the disk in memory. Nothing is written to the real disk. */
export const DATA_DIR = "/etcd";
/** A restart reads whole segments, so small segments make `reset` fast. */
const SEGMENT_BYTES = 64 * 1024;
/**
 * This is bcrypt's lowest cost. Passwords of tests need no protection, and each check takes 1 ms
 * instead of 60 ms.
 */
const BCRYPT_COST = 4;

/** Converts a test's options to options of the server, with the defaults that suit a test. */
export function withTestDefaults({
  emulate,
  seed: _seed,
  ...options
}: StartEtcdOptions): Omit<StartEtcdOptions, "emulate" | "seed"> {
  return {
    ...options,
    auth: { bcryptCost: BCRYPT_COST, ...withoutUndefined(options.auth) },
    member: {
      segmentBytes: SEGMENT_BYTES,
      // A test that blocks the event loop loses its leases, as with a server in another process.
      leasesPauseInStalls: false,
      ...withoutUndefined(options.member),
      emulate: emulate ?? options.member?.emulate,
    },
  };
}

/**
 * Checks the names of the options, also within `member` and the other groups.
 *
 * @param context the name of the function that the test has called
 * @throws TypeError for an unknown name
 */
export function checkOptionNames(context: string, options: object): void {
  rejectUnknownOptions(context, options, Object.keys(OPTION_NAMES));
  checkNamesInGroups(context, options, WALNUT_OPTIONS);
}

/** Checks the nested objects of `options` against the tables of `Walnut.start`. */
function checkNamesInGroups(
  context: string,
  options: object,
  table: OptionTable,
  prefix = "",
): void {
  for (const [name, form] of Object.entries(table)) {
    const group: unknown = Reflect.get(options, name);
    const isGivenGroup = typeof form === "object" && typeof group === "object" && group !== null;
    if (!isGivenGroup) continue;
    rejectUnknownOptions(`${context}: ${prefix}${name}`, group, Object.keys(form));
    checkNamesInGroups(context, group, form, `${prefix}${name}.`);
  }
}
