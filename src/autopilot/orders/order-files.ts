/**
 * When autopilot needs a person's decision, the waiting member offers choices, and the person picks
 * one with `walnut autopilot continue` or `set-aside` (`orders.ts`). The member and that command
 * communicate through two files. These are in the data directory, so whoever may change the
 * member's files may give an order, and nobody else.
 *
 *     DIR/autopilot-offer.json           what the member waits for, and the choices
 *     DIR/autopilot-order.KIND.STATE.AT  the order
 *
 * KIND is the command, STATE identifies the situation that the person has seen, and AT is the time
 * of the order (see `Order`).
 *
 * An order is an empty file whose name says everything. So the member can take an order that
 * another user, such as root, has created, even if it may not read that file.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { writeJson } from "../../base/platform/publish.ts";
import type { Wait } from "../journal.ts";
import { count, flag, list, object, optional, text, type Reader } from "../../base/input/json.ts";
import { waitBrief } from "../../server/reports/wait-brief.ts";
import { maybeReadJson } from "../setting-files.ts";
import type { Choice, Order, OrderKind, Promised } from "./order.ts";

/** The content of `autopilot-offer.json`. */
export type Offer = Pick<Wait, "reason" | "situation" | "brief" | "choices">;

const ORDER_NAME = /^autopilot-order\.(continue|set-aside)\.([a-z0-9-]+)(?:\.(0|[1-9]\d{0,14}))?$/;

const offerPath = (dataDir: string): string => joinPath(dataDir, "autopilot-offer.json");
const orderName = ({ kind, state, at }: Order): string =>
  `autopilot-order.${kind}.${state}${at === undefined ? "" : `.${at}`}`;

const promiseReader = object<Promised>({
  member: text as Reader<Promised["member"]>,
  backup: optional(text as Reader<"restored" | "continued">),
  lostWrites: optional(count),
  unlessOwnerRuns: flag,
});
const choiceReader = object<Choice>({
  kind: text as Reader<OrderKind>,
  state: text,
  effect: text,
  command: text,
  when: optional(text),
  loses: optional(text),
  promise: optional(promiseReader),
  losesNothing: optional(flag),
});

/**
 * Reads the offer; undefined if there is none.
 *
 * @throws CodedError
 */
export async function maybeReadOffer(disk: Disk, dataDir: string): Promise<Offer | undefined> {
  const offerReader = object<Offer>({
    reason: text,
    situation: optional(text),
    brief: optional(waitBrief),
    choices: list(choiceReader),
  });
  const offer = await maybeReadJson(disk, offerPath(dataDir), offerReader);
  if (offer === undefined) return undefined;

  // The command builds the order's file name from a choice. It may run as root, while the member's
  // user can write anything into the offer. So drop each choice that does not give a valid name,
  // since it could make root create a file at another path.
  const choices = offer.choices?.filter((each) => ORDER_NAME.test(orderName(each)));
  return { ...offer, choices };
}

/**
 * Replaces the offer, or deletes it if `offer` is undefined.
 *
 * @throws DiskError
 */
export async function writeOffer(
  disk: Disk,
  dataDir: string,
  offer: Offer | undefined,
): Promise<void> {
  const path = offerPath(dataDir);
  if (offer !== undefined) {
    await writeJson(disk, path, {
      reason: offer.reason,
      situation: offer.situation,
      brief: offer.brief,
      choices: offer.choices ?? [],
    });
  } else if ((await disk.stat(path)) !== undefined) {
    await disk.removeFile(path);
  }
}

/**
 * Leaves an order for a member that waits or is stopped, in place of any earlier order.
 *
 * @throws DiskError
 */
export async function giveOrder(disk: Disk, dataDir: string, order: Order): Promise<void> {
  await takeOrders(disk, dataDir);
  const file = await disk.open(joinPath(dataDir, orderName(order)), "create");
  await file.close();
  await disk.syncFolder(dataDir);
}

/**
 * Lists the orders that the member has not taken yet.
 *
 * @throws DiskError
 */
export async function listOrders(disk: Disk, dataDir: string): Promise<Order[]> {
  return (await disk.list(dataDir)).flatMap(({ name }) => {
    const [, kind, state, at] = ORDER_NAME.exec(name) ?? [];
    if (state === undefined) return [];
    return [{ kind: kind as OrderKind, state, at: at === undefined ? undefined : Number(at) }];
  });
}

/**
 * Removes all orders, and returns them. The removal is synced, so that no order is carried out
 * twice.
 *
 * @throws DiskError
 */
export async function takeOrders(disk: Disk, dataDir: string): Promise<Order[]> {
  const orders = await listOrders(disk, dataDir);
  for (const order of orders) await disk.removeFile(joinPath(dataDir, orderName(order)));
  if (orders.length > 0) await disk.syncFolder(dataDir);
  return orders;
}
