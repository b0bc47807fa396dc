/**
 * The faults of a run. Each is applied to a running member, lasts about `ms`, and notes what it
 * did.
 */
import { eventsPath } from "../../../src/server/member/incidents/events-file.ts";
import { layoutOf } from "../../../src/storage/data-directory/layout.ts";
import { DISK_PARTS } from "../machine.ts";
import { ignore, type Host, type Site } from "./site.ts";

type Fault = (site: Site, host: Host, ms: number) => void;

const hold =
  (cause: string, ...counters: (keyof Host["counted"])[]): Fault =>
  (site, host, ms) => {
    // A thread that is already stalled cannot stall for a second cause.
    if (host.machine.heldUntil > site.scheduler.now) return;
    host.machine.freeze(ms);
    for (const counter of counters) host.counted[counter] += ms;
    site.did(cause, [host], ms);
  };

/** Makes a fault that cuts a host's links. `doctor` may blame either end of a cut link. */
const cut =
  (directions: readonly ("in" | "out")[], isOneLink = false): Fault =>
  (site, host, ms) => {
    const all = site.hosts.filter((each) => each !== host);
    const others = isOneLink ? [site.random.pick(all)] : all;
    site.did("network", [host, ...others], ms);
    for (const other of others) {
      for (const direction of directions) {
        const [from, to] = direction === "in" ? [other, host] : [host, other];
        site.network.cut(from.machine.name, to.machine.name);
        site.scheduler.after(ms, undefined, () =>
          site.network.restore(from.machine.name, to.machine.name),
        );
      }
    }
  };

export const FAULTS: Readonly<Record<string, Fault>> = {
  pause: hold("pause"),
  "cpu-limit": hold("cpu-limit", "waitedMs", "throttledMs"),
  "cpu-busy": hold("cpu-busy", "waitedMs"),
  "cut off": cut(["in", "out"]),
  "one link": cut(["in", "out"], true),
  deaf: cut(["in"]),
  mute: cut(["out"]),
  "hung disk": (site, host, ms) => {
    host.machine.hang([...DISK_PARTS, undefined], ms);
    site.did("disk", [host], ms);
  },
  "full disk": (site, host) => {
    const { disk } = host.machine;
    disk.capacityBytes = [...disk.sizes().values()].reduce<number>(
      (sum, size = 0) => sum + size,
      0,
    );
    site.put(host, 20_000); // more than a segment of the log holds
    site.did("disk", [host], Infinity);
  },
  kill: (_, host) => host.end(["crash"]),
  "power loss": (_, host) => {
    host.hasPower = false;
    host.end(["crash"]);
  },
  wipe: (site, host) => {
    host.isWiped = !site.hosts.some(({ isWiped }) => isWiped);
    host.end(["crash"]);
  },
  "kill, and lost records": (site, host) => {
    const { machine } = host;
    void machine.disk.removeFile(eventsPath(layoutOf(machine.dataDir))).catch(ignore);
    site.scheduler.after(5, undefined, () => machine.process && host.end(["crash"]));
  },
  stop: (site, host) => {
    const process = host.machine.process!;
    // Until a member serves, the signal ends its process at once.
    if (process.member === undefined) return host.end(["stop"]);
    const deed = site.did("stop", [host], Infinity);
    const onStopped = (): void => {
      deed.until = site.scheduler.now;
      if (!process.gone) host.end(["stop"]);
    };
    site.scheduler.after(0, process, () => void process.member!.stop().then(onStopped, onStopped));
  },
  transfer: (site, host) => {
    const { process } = host.machine;
    const target = site.random.pick(site.hosts.filter((each) => each !== host)).machine.memberId!;
    site.scheduler.after(0, process, () => {
      site.did("transfer", [host], 0);
      process!.member?.cluster.moveLeader(target).catch(ignore);
    });
  },
};
