/** The decisions that only a person makes. */

/** `continue`: the cluster goes on from this member's data. `set-aside`: the member goes on without its data. */
export type OrderKind = "continue" | "set-aside";

/** A person's command. */
export interface Order {
  readonly kind: OrderKind;
  /** The situation that the person has seen; only letters, digits and `-`. */
  readonly state: string;
}

export interface Choice extends Order {
  /** What it does and what it loses, as sentences that follow the command. */
  readonly effect: string;
  /** For a shell on the member's machine. */
  readonly command: string;
}
