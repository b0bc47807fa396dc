/** The decisions that only a person makes. */

/** `continue`: the cluster goes on from this member's data. `set-aside`: the member goes on without its data. */
export type OrderKind = "continue" | "set-aside";

/** A person's command. */
export interface Order {
  readonly kind: OrderKind;
  /** The situation that the person has seen; only letters, digits and `-`. */
  readonly state: string;
  /** When it was given, in milliseconds since 1970. */
  readonly at?: number | undefined;
}

/** A stopped member cannot see that the others have gone on meanwhile, so an order that was forgotten must not last. */
export const ORDER_MINUTES_MAX = 10;

export interface Choice extends Omit<Order, "at"> {
  /** What the order does and what it loses, as sentences that follow the command. */
  readonly effect: string;
  /** The command line, for a shell on the member's machine. */
  readonly command: string;
}
