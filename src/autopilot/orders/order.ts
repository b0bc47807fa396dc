/**
 * The types for a decision that autopilot leaves to a person. The waiting member offers `Choice`s,
 * and the person picks one with an `Order`: `walnut autopilot continue` or `set-aside`. `orders.ts`
 * explains the exchange.
 */

/**
 * The two commands of a person. With `continue`, the cluster goes on from this member's data. With
 * `set-aside`, the member goes on without its data.
 */
export type OrderKind = "continue" | "set-aside";

/** A person's command, which picks one choice of an offer. */
export interface Order {
  readonly kind: OrderKind;
  /**
   * Identifies the situation that the person has seen: the topic of the wait, the member's ID and
   * its last index (`offer` in `choices.ts`). It is part of a file name, so it has only lowercase
   * letters, digits and `-`.
   */
  readonly state: string;
  /** When the order was given, in milliseconds since 1970. */
  readonly at?: number | undefined;
}

/**
 * The age at which an order expires. A stopped member cannot see that the others have gone on
 * meanwhile, so an order that was forgotten must not last.
 */
export const ORDER_MINUTES_MAX = 10;

/** What a choice promises, as data. A field that is undefined promises nothing. */
export interface Promised {
  /**
   * What the member does after the order:
   *
   * - `serves` its own data, as soon as it has a quorum;
   * - `joins` the members that have the other data;
   * - `restores` the backup once all listed members are empty;
   * - `may-restore`: it tries the same, but that may fail, because the backup is damaged or was not
   *   checked;
   * - `stays-down`, empty, until a person restores the backup by hand.
   *
   * In the last three cases, it joins instead if other listed members serve.
   */
  readonly member: "serves" | "joins" | "restores" | "may-restore" | "stays-down";
  /** Whether the backup is then restored, or continued from this member's data. */
  readonly backup?: "restored" | "continued" | undefined;
  /**
   * The number of client writes that the choice loses. They were counted in the history that is
   * given up, from the point where the two histories diverged.
   */
  readonly lostWrites?: number | undefined;
  /**
   * Whether the member first asks, through the backup storage, if the cluster that wrote the backup
   * still runs. If that cluster responds, the member neither serves nor restores.
   */
  readonly unlessOwnerRuns: boolean;
}

/** One way out of a wait, as a member offers it to a person. */
export interface Choice extends Omit<Order, "at"> {
  /** What the order does and what it loses, as sentences that follow the command. */
  readonly effect: string;
  /** The command line, for a shell on the member's machine. */
  readonly command: string;
  /**
   * One line that says when to pick the choice, and what it does, such as "If a majority is gone
   * for good, go on from this member alone". This field, `loses` and `promise` are optional,
   * because the data directory of a stopped member may still have an offer from an earlier release,
   * which lacks them.
   */
  readonly when?: string | undefined;
  /** What the choice loses, in one line. */
  readonly loses?: string | undefined;
  readonly promise?: Promised | undefined;
  /**
   * Whether the choice gives up no write of a client. `promise.lostWrites` can be 0 while this is
   * false, because there may be writes that could not be counted.
   */
  readonly losesNothing?: boolean | undefined;
}
