/**
 * Judges production by what its clients see, and by the bytes on its disks and in the store. It
 * knows what the operator has done, and nothing of what the members have decided.
 */
import type { DiskOperation } from "../../disk-state.ts";
import type { Host } from "../autopilot/host.ts";
import { Excused } from "../backup/world.ts";
import { Lineage } from "./lineage.ts";
import { Revisions } from "./revisions.ts";
import type { Site, Stage } from "./site.ts";
import { foldersOf, writesInFiles, writesInBackup, writesInLog, writesOn } from "./traces.ts";

/**
 * Harm that no server could have prevented. The run ends, but production must first ask for a
 * person.
 */
export class MustBeReported extends Excused {}

/** The response to a read of all keys. */
export interface View {
  readonly host: Host;
  readonly calledAt: number;
  readonly revision: number;
  readonly keys: ReadonlySet<string>;
}

export class Oracle {
  /** The keys of the newest view. */
  keys: ReadonlySet<string> = new Set();
  readonly lineage: Lineage;
  readonly revisions: Revisions;
  /** Whether two histories may serve. Lost writes are then looked for only when one is left. */
  isSplit = false;
  /** Set once a person has chosen a side whatever it loses. Later choices must agree with that one. */
  hasOwnPreference = false;
  readonly #stage: Stage;
  readonly #site: Site;
  /** When each write was acknowledged. */
  readonly #acknowledged = new Map<string, number>();
  /**
   * Writes that the cluster may lack: no mounted disk and no backup had them, or a person has given
   * them up.
   */
  readonly #released = new Set<string>();
  /** The highest revision that a client has seen, and when. */
  #highest = { revision: 0, at: 0 };
  /** The IDs of the voters whose files nobody has touched. */
  readonly #voters = new Map<Host, bigint>();
  /** The hosts whose present files a person has given up, or has destroyed. */
  readonly #abandoned = new Set<Host>();
  /**
   * The hosts with files from an earlier time, and those of them that have started while the store
   * did not answer.
   */
  readonly #outdated = new Set<Host>();
  readonly startedBlind = new Set<Host>();
  /**
   * The acknowledged writes that count in a choice: those of copies too, but none that was given up
   * after an earlier mistake.
   */
  #weighty = new Set<string>();
  /**
   * For each first choice that a person has followed: the writes that existed, and how many each
   * place had.
   */
  readonly #choices: {
    readonly existing: ReadonlySet<string>;
    readonly place: string;
    readonly count: number;
  }[] = [];

  constructor(stage: Stage, site: Site) {
    this.#stage = stage;
    this.#site = site;
    this.lineage = new Lineage(stage.world);
    this.revisions = new Revisions(stage.world);
  }

  /**
   * What a backup must restore: all that the cluster shows, and each acknowledged write that was
   * not released.
   */
  get promised(): ReadonlySet<string> {
    return new Set([
      ...this.keys,
      ...[...this.#acknowledged.keys()].filter((key) => !this.#released.has(key)),
    ]);
  }

  /** Whether this write was acknowledged, and counts in a choice. */
  isWeighty(key: string): boolean {
    return this.#weighty.has(key);
  }

  // ---- what the operator does --------------------------------------------------------------------------------------

  /** The cluster is whole, so all that it has is promised again. */
  onSettled(): void {
    this.#checkChoices();
    this.hasOwnPreference = false;
    this.lineage.checkLogs(this.#site.hosts);
    this.revisions.onSettled(this.keys);
    this.#weighty = new Set(this.keys);
    for (const key of this.keys) this.#released.delete(key);
    for (const host of this.#site.hosts) this.#voters.set(host, host.member!.memberId);
    this.#abandoned.clear();
    this.#outdated.clear();
    this.startedBlind.clear();
  }

  /** A person does something that lets two histories serve. */
  onSplit(): void {
    this.isSplit = true;
    this.#voters.clear();
    this.#highest = { revision: 0, at: 0 };
  }

  /**
   * A person follows the first choice between histories. They have a common beginning, so the one
   * with the most writes loses least.
   */
  onFirstChoice(): void {
    const { world, store } = this.#stage;
    const hosts = this.#site.hosts.filter((host) => !this.#abandoned.has(host));
    const places = new Map(hosts.map((host) => [host.name, writesOn(host)]));
    places.set("the backup", writesInBackup(store));
    const existing = new Set([...places.values()].flatMap((keys) => [...keys]));
    for (const [place, keys] of places) {
      this.#choices.push({
        existing,
        place,
        count: [...keys].filter((key) => this.#weighty.has(key)).length,
      });
    }
    world.counts.add("choices that were weighed");
    if (this.isSplit) this.#releaseAllBut([]);
  }

  #checkChoices(): void {
    for (const { existing, place, count } of this.#choices.splice(0)) {
      const kept = [...this.keys].filter((key) => existing.has(key)).length;
      if (kept < count && !this.hasOwnPreference) {
        this.#stage.world.violated(
          "least-loss",
          `the first choices have kept ${kept} writes, and ${place} had ${count}`,
        );
      }
    }
  }

  /** Call it when these hosts have got other files. */
  onFilesChanged(hosts: readonly Host[], files: "none" | "earlier"): void {
    for (const host of hosts) {
      this.#voters.delete(host);
      this.#abandoned.delete(host);
      if (files === "earlier") this.#outdated.add(host);
    }
    if (files === "earlier") this.revisions.allowReuse("old copies");
    this.#releaseUnreachable();
  }

  onSetAsideOrder(host: Host): void {
    this.#voters.delete(host);
    this.#abandoned.add(host);
    this.#releaseUnreachable();
  }

  /**
   * A person continues from this host alone. That gives up only what neither a running host nor a
   * reachable backup has.
   */
  onContinueOrder(host: Host, skipsStore = false): void {
    const hosts = this.#site.hosts.filter(
      (other) => other === host || (other.isRunning && !this.#abandoned.has(other)),
    );
    this.#goOnFrom([
      ...hosts.map(writesOn),
      ...(skipsStore ? [] : [writesInBackup(this.#stage.store)]),
    ]);
  }

  /** A person forces a new cluster from this host, while all others stay down. */
  onForcedAlone(host: Host): void {
    this.isSplit = false;
    this.#goOnFrom([writesInLog(host)]);
  }

  /** A person prefers this host's files to the history that has replaced them. */
  onOldSideKept(host: Host): void {
    if (this.#site.hosts.length > 1) this.revisions.allowReuse("several voters continue");
    this.#goOnFrom([writesOn(host)]);
  }

  #goOnFrom(places: readonly ReadonlySet<string>[]): void {
    this.#releaseAllBut(places);
    this.#voters.clear();
    this.#highest = { revision: 0, at: 0 };
  }

  #releaseUnreachable(): void {
    const disks = this.#site.hosts.filter((host) => !this.#abandoned.has(host)).map(writesOn);
    this.#releaseAllBut([...disks, writesInBackup(this.#stage.store)]);
  }

  #releaseAllBut(places: readonly ReadonlySet<string>[]): void {
    for (const key of this.#acknowledged.keys()) {
      if (!places.some((place) => place.has(key))) this.#released.add(key);
    }
  }

  // ---- what the clients see ----------------------------------------------------------------------------------------

  onAcknowledged(key: string): void {
    this.#acknowledged.set(key, this.#stage.world.scheduler.now);
    this.#weighty.add(key);
  }

  onAcknowledgedByCopy(key: string): void {
    this.#weighty.add(key);
  }

  onView({ host, calledAt, revision, keys }: View): void {
    const { world } = this.#stage;
    this.lineage.check(`the database of ${host.name}`, keys);
    if (this.isSplit) return;
    this.#checkMembers(host);
    const missing = [...this.#acknowledged].flatMap(([key, at]) =>
      at < calledAt && !keys.has(key) ? [key] : [],
    );
    const lost = missing.filter((key) => !this.#released.has(key));
    if (lost.length > 0) {
      this.#onHarm("no-write-lost", `${host.name} serves without ${this.#describe(lost)}`);
    }
    if (revision >= this.#highest.revision) {
      if (revision > this.#highest.revision) this.#highest = { revision, at: world.scheduler.now };
      this.keys = keys;
    } else if (this.#highest.at < calledAt) this.#onRevisionBack(host, revision);
  }

  #onRevisionBack(host: Host, revision: number): void {
    const seen = this.#highest.revision;
    // Each write makes one revision. A restore raises it by far more, and leaves its trace in the
    // store.
    const isTraceless = this.#outdated.size > 0 && seen - revision <= this.#released.size;
    if (isTraceless) {
      this.#stage.world.excuse("an old copy that no disk and no backup has seen further");
    } else {
      this.#onHarm(
        "revision",
        `${host.name} serves the revision ${revision}, and clients have seen ${seen}`,
      );
    }
  }

  #checkMembers({ name, member }: Host): void {
    for (const [other, id] of this.#voters) {
      if (member!.steering.isRemoved(id)) {
        this.#stage.world.violated(
          "voters-stay",
          `${name} has removed ${other.name}, whose files are intact`,
        );
      }
    }
    const rival = this.#site.hosts.find(
      (other) =>
        other.isServing &&
        other.member!.leadership.isLeader &&
        other.member!.clusterId !== member!.clusterId,
    );
    if (rival !== undefined) {
      this.#onHarm("one-cluster", `${name} and ${rival.name} serve different clusters`);
    }
  }

  #onHarm(rule: string, detail: string): void {
    const { world, note } = this.#stage;
    note(detail);
    if (this.startedBlind.size > 0) {
      world.end ??= new MustBeReported("a start with old files while the store was down");
    } else world.violated(rule, detail);
  }

  #describe(keys: readonly string[]): string {
    const places = this.#site.hosts.flatMap((host) =>
      writesOn(host).has(keys[0]!) ? [host.name] : [],
    );
    if (writesInBackup(this.#stage.store).has(keys[0]!)) places.push("the backup");
    return `${keys.length} acknowledged writes; ${keys[0]} is in: ${places.join(", ") || "no other place"}`;
  }

  // ---- what the machines do ----------------------------------------------------------------------------------------

  onConnected(host: Host): void {
    if (this.#outdated.has(host) && this.#stage.store.hasFailed(host)) this.startedBlind.add(host);
  }

  /**
   * Without a person's command, files are moved aside only if all their acknowledged writes are
   * still in another place.
   */
  onDiskOperation(host: Host, operation: DiskOperation): void {
    const [memberDir, walDir] = foldersOf(host);
    if (operation.kind !== "rename" || operation.path !== memberDir) return;
    this.#outdated.delete(host);
    if (this.#abandoned.delete(host)) return;
    // A choice holds for all members of a side.
    if (
      this.isSplit &&
      this.#choices.length > 0 &&
      operation.toPath.startsWith(`${memberDir}.kept-`)
    ) {
      return;
    }
    const { world, store } = this.#stage;
    const places = [
      ...this.#site.hosts.filter((other) => other !== host).map(writesOn),
      writesInBackup(store),
    ];
    const only = [...writesInFiles(host.machine.disk, operation.toPath, walDir!)].filter(
      (key) => this.#acknowledged.has(key) && !places.some((place) => place.has(key)),
    );
    if (only.length > 0) {
      world.violated("files-kept", `${host.name} gives up the only copy of ${only.join(", ")}`);
    }
  }
}
