/**
 * Makes every sequence of moves up to a depth, the shortest first, and checks the laws of
 * docs/internals/ownership.md after each move.
 */
import { hash } from "node:crypto";
import { Actor, MOVES } from "./moves.ts";
import { commonLength, firstWorld, isPrefix, writesIn, type Rules, type World } from "./world.ts";

export interface Searched {
  readonly states: number;
  /** The first laws that were found broken, each with the shortest sequence of moves that breaks it. */
  readonly broken: Record<string, string>;
}

export function search(
  rules: Rules,
  depth: number,
  onLevel?: (level: number, states: number) => void,
): Searched {
  const seen = new Set<string>();
  const broken: Record<string, string> = {};
  let level = [false, true].map((isOld) => ({
    world: firstWorld(isOld),
    way: isOld ? "A is upgraded" : "A runs",
  }));
  for (let reached = 1; reached <= depth && Object.keys(broken).length === 0; reached++) {
    const next: typeof level = [];
    for (const before of level) {
      for (const [name, world] of successors(rules, before.world)) {
        const isNew = seen.size < seen.add(hash("md5", JSON.stringify(world), "base64")).size;
        const law =
          maybeWrongUpload(before.world, world) ??
          maybeUnasked(before.world, world, name) ??
          (isNew ? maybeOutage(rules, world) : undefined);
        if (law !== undefined) broken[law] ??= `${before.way}, ${name}`;
        else if (isNew && reached < depth) next.push({ world, way: `${before.way}, ${name}` });
      }
    }
    level = next;
    onLevel?.(reached, seen.size);
  }
  return { states: seen.size, broken };
}

function* successors(rules: Rules, world: World): Generator<[string, World]> {
  for (const [at, cluster] of world.clusters.entries()) {
    for (const [name, isPossible, make] of MOVES) {
      if (!isPossible(cluster, world)) continue;
      const actor = new Actor(rules, world, at);
      make(actor);
      yield [`${cluster.name} ${name}`, actor.world];
    }
  }
}

function maybeWrongUpload(before: World, { backup, clusters }: World): string | undefined {
  const writer = clusters.find(({ name }) => name === backup.writer)!;
  if (!isPrefix(backup.log, writer.log)) return "a timeline is a prefix of one history";
  const { log, head, timeline } = before.backup;
  // A person has made that seal.
  if (backup.writer === before.backup.writer || head.successor !== undefined) return undefined;
  const { held, question } =
    before.clusters.find(({ name }) => name === writer.name)?.process ?? {};
  if (writer.mode === "serving" && held === undefined && question === undefined) {
    return "a possible copy asks first";
  }
  const isOrdered =
    before.clusters.find(({ name }) => name === writer.name)?.orderedBeside !== undefined;
  const sharesAddress = writer.voters
    .flat()
    .some((url) => head.position.voters.flat().includes(url));
  // A process that has written the backup takes it back only at the addresses from which it has
  // written it.
  if (!sharesAddress && !isOrdered && held === undefined) {
    return "only a person moves a backup to other addresses";
  }
  const dropped =
    timeline.record.clusterId === "a" && writer.clusterId === "b"
      ? []
      : log.slice(commonLength(log, writer.log));
  const seen = before.clusters.find(({ name }) => name === writer.name)?.orderedBeside ?? [];
  if (writesIn(dropped.filter((word) => !seen.includes(word))) > 0) {
    return "only a person drops a write from the backup";
  }
  const owner = clusters.find((each) => each !== writer)!;
  if (owner.mode !== "serving" || owner.isCut || owner.rejectedAt !== undefined) return undefined;
  // Neither of two clusters with one ID can answer the other while both ask.
  if (owner.process.phase === "asking" && owner.clusterId === writer.clusterId) return undefined;
  const isTakenBack =
    dropped.length > 0 && writesIn(writer.log.slice(commonLength(writer.log, log))) > 0;
  return isTakenBack ? undefined : "a living owner keeps its backup";
}

/**
 * The ID of a request shows which cluster has made it. A forced start is a person's command, whose
 * text names the backup's entries.
 */
function maybeUnasked(before: World, { clusters }: World, move: string): string | undefined {
  const hasTaken = before.clusters.some(({ log }, at) =>
    clusters[at]!.log.slice(log.length).some(
      (word) => /[wp]/.test(word) && before.backup.log.includes(word),
    ),
  );
  return hasTaken && !move.endsWith("is forced")
    ? "only a person gives the backup's entries to a member"
    : undefined;
}

function maybeOutage(rules: Rules, world: World): string | undefined {
  for (const [
    at,
    { rejectedAt, orderedAt, orderedBeside, rejectionNote, mode },
  ] of world.clusters.entries()) {
    const isOrdered = orderedAt === world.handOvers;
    if (!isOrdered && rejectedAt !== world.handOvers) continue;
    const actor = new Actor(rules, world, at);
    actor.stop();
    actor.start(true);
    if (mode === "held" || actor.c.mode === "held") {
      return isOrdered ? "a decision needs no store" : "a restart changes nothing";
    }
    const isOtherDown = world.clusters.every((each, other) => other === at || each.mode === "down");
    if (
      !isOrdered ||
      !isOtherDown ||
      rejectionNote !== undefined ||
      orderedBeside !== world.backup.log
    ) {
      continue;
    }
    actor.upload();
    actor.upload();
    if (actor.world.backup.writer !== actor.c.name) return "the hand-over follows a decision";
  }
  return undefined;
}
