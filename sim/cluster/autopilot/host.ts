/**
 * A machine whose service manager runs the same command for ever: the real `Autopilot`, or a member
 * without it.
 */
import { utf8FromText } from "../../../src/base/binary/text.ts";
import type { LogFields } from "../../../src/base/platform/log.ts";
import type { Message } from "../../../src/base/proto/raft.ts";
import type { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { Autopilot } from "../../../src/autopilot/autopilot.ts";
import { Journal } from "../../../src/autopilot/journal.ts";
import type { Ports } from "../../../src/autopilot/run.ts";
import type { BackupService } from "../../../src/backup/service/contract.ts";
import { sourceOfMember } from "../../../src/backup/service/member-source.ts";
import { Member, type MemberHooks } from "../../../src/server/member/member.ts";
import { defaultOptions, type MemberOptions } from "../../../src/server/member/options.ts";
import type { PeerTransport } from "../../../src/storage/membership/peer-transport.ts";
import { bumpRevisionAtStart } from "../../../src/recovery/revision-bump/in-place/bump-at-start.ts";
import { autopilotDoctor } from "../../../src/autopilot/repair/examine.ts";
import type { CrashMode, DiskOperation } from "../../disk-state.ts";
import { Machine, type MachineEnvironment, type Spawned } from "../machine.ts";
import { peerUrlOf } from "../peer-transport.ts";
import { timingOf } from "../../../src/autopilot/settings.ts";
import type { PilotPlan } from "./plan.ts";
import type { Questions } from "./questions.ts";

export const ROOT_PASSWORD = "secret";
const MEMBERS_FILE = "/data/members";
const PASSWORD_FILE = "/data/password";

/** Is told what happens on a host. */
export interface HostEvents {
  /** @param isNew whether it had no log */
  onBooted(host: Host, member: Member, isNew: boolean): void;
  /** Its member begins to talk to the others. */
  onConnected(host: Host, member: Member): void;
  onServing(host: Host, member: Member): void;
  onMessage(host: Host, message: Message): void;
  onLogLine(host: Host, message: string, fields: LogFields | undefined): void;
  /** Its process has ended by itself. */
  onExit(host: Host, error: unknown): void;
  onCrashPoint(host: Host): void;
  onDiskOperation?(host: Host, operation: DiskOperation): void;
}

export interface HostEnvironment extends MachineEnvironment {
  readonly plan: Pick<PilotPlan, "parts" | "options" | "hasSeparateLog" | "hasRareChecks">;
  readonly questions: Questions<Host>;
  readonly events: HostEvents;
  /** The backup of a new process. */
  openBackup?(host: Host, spawned: Spawned): BackupService | undefined;
}

export class Host {
  readonly machine: Machine;
  /** The member's name. A duplicate has that of another host. */
  readonly name: string;
  hasAutopilot = true;
  /** Without the file, its list is `--initial-cluster`, which is read only at a start. */
  hasMembersFile = true;
  /** Further flags of its next start. */
  flags: Partial<MemberOptions> = {};
  leaderPriority = 1;
  /** For its next start with autopilot; 0 for the default. */
  quotaBytes = 0;
  /** Its member, from when it has booted until it is closed. */
  member: Member | undefined;
  isConnected = false;
  isServing = false;
  journal: Journal | undefined;
  #list: readonly string[] = [];
  #password = ROOT_PASSWORD;
  readonly #environment: HostEnvironment;

  constructor(
    environment: HostEnvironment,
    machineName: string,
    name: string,
    random: SeededRandom,
  ) {
    const { events } = environment;
    const ignore = (): void => undefined;
    this.#environment = environment;
    this.name = name;
    this.machine = new Machine(
      environment,
      {
        onServing: ignore,
        onRefused: ignore,
        onFailure: ignore,
        onDiskOperation: (_machine, operation) => events.onDiskOperation?.(this, operation),
        onEntriesReplaced: ignore,
        onCrashPoint: () => events.onCrashPoint(this),
        onLogLine: (_machine, message, fields) => events.onLogLine(this, message, fields),
      },
      machineName,
      random,
    );
  }

  get isRunning(): boolean {
    return this.machine.process !== undefined;
  }

  get list(): readonly string[] {
    return this.#list;
  }

  get hasRightPassword(): boolean {
    return this.#password === ROOT_PASSWORD;
  }

  /** Writes the files of its settings, which are not lost with the data. */
  configure({
    list = this.#list,
    password = this.#password,
  }: { list?: readonly string[]; password?: string } = {}): void {
    this.#list = list;
    this.#password = password;
    const { disk } = this.machine;
    disk.writeAll(
      MEMBERS_FILE,
      utf8FromText(list.map((name) => `${name}=${this.#urlOf(name)}\n`).join("")),
    );
    disk.writeAll(PASSWORD_FILE, utf8FromText(`${password}\n`));
  }

  get options(): MemberOptions {
    const { plan } = this.#environment;
    const { dataDir } = this.machine;
    return {
      ...defaultOptions(dataDir),
      ...plan.options,
      name: this.name,
      quotaBytes: this.hasAutopilot ? this.quotaBytes : 0,
      walDir: plan.hasSeparateLog ? `${dataDir}-wal` : undefined,
      initialAdvertisePeerUrls: [this.#urlOf(this.name)],
      advertiseClientUrls: [`http://${this.machine.name}:2379`],
      initialCluster: new Map(this.#list.map((name) => [name, [this.#urlOf(name)]])),
      ...this.flags,
    };
  }

  start(): void {
    const { options, leaderPriority } = this;
    const spawned = this.machine.spawn(options);
    const exit = (error: unknown): void => {
      if (!spawned.process.gone) this.#environment.events.onExit(this, error);
    };
    const ports = this.#openPorts(spawned);
    const backup = this.#environment.openBackup?.(this, spawned);
    if (!this.hasAutopilot) {
      ports.startMember(options, { onFailure: exit }).then((member) => {
        ports.serve(member);
        backup?.follow(sourceOfMember(member, options));
      }, exit);
      return;
    }
    const { platform } = spawned;
    const { parts, hasRareChecks } = this.#environment.plan;
    const files = {
      membersFile: parts.includes("members") && this.hasMembersFile ? MEMBERS_FILE : undefined,
      rootPasswordFile: PASSWORD_FILE,
    };
    this.journal = new Journal(platform);
    new Autopilot({ parts, leaderPriority, ...files, checksPeerCertificates: false }, options, {
      platform,
      journal: this.journal,
      backup,
      loadDoctor: () => Promise.resolve(autopilotDoctor),
      reopen: () => Promise.resolve(this.#openPorts(spawned)),
      onFailure: exit,
      timing: hasRareChecks === true ? {} : { calmCheckMs: timingOf(options).checkMs },
    })
      .start(ports)
      .catch(exit);
  }

  /** Ends the process. @param powerLoss what the disk keeps; undefined if the machine goes on */
  end(powerLoss?: CrashMode): void {
    this.#onClosed();
    this.journal = undefined;
    if (powerLoss === undefined) this.machine.kill();
    else this.machine.losePower(powerLoss);
  }

  #urlOf(name: string): string {
    return peerUrlOf(name, this.#environment.network.port);
  }

  #onClosed(): void {
    this.member = undefined;
    this.isConnected = false;
    this.isServing = false;
    this.#environment.questions.close(this);
  }

  #openPorts({ process, platform, connect }: Spawned): Ports {
    const { questions, events } = this.#environment;
    const { peers, credentials } = connect();
    const observed = this.#observed(peers, () => process.gone);
    let isNew = false;
    return {
      transport: {
        autopilot: questions.transportOf(this, process),
        fetchCluster: (urls) => peers.fetchCluster(urls),
        fetchVersions: (urls) => peers.fetchVersions(urls),
        fetchHashKv: (...request) => peers.fetchHashKv(...request),
      },
      startMember: (options, hooks: MemberHooks) => {
        const { identify } = hooks;
        return Member.start({ platform, peers: observed, credentials }, options, {
          ...hooks,
          bumpRevision: () => bumpRevisionAtStart(platform, options),
          identify:
            identify &&
            (() =>
              identify().finally(() => {
                isNew = true;
              })),
          onBooted: async (member) => {
            if (process.gone) return;
            this.member = member;
            events.onBooted(this, member, isNew);
            await hooks.onBooted?.(member);
          },
        });
      },
      serve: (member) => {
        if (process.gone) return;
        this.isServing = true;
        events.onServing(this, member);
      },
      close: async (member) => {
        if (!process.gone) this.#onClosed();
        await member?.stop();
      },
    };
  }

  /** The same transport, which reports the messages that arrive. */
  #observed(peers: PeerTransport, isGone: () => boolean): PeerTransport {
    const { events } = this.#environment;
    const connect = peers.connect.bind(peers);
    peers.connect = (local, receiver) => {
      const receive = receiver.receive.bind(receiver);
      receiver.receive = (message) => {
        events.onMessage(this, message);
        receive(message);
      };
      if (!isGone()) {
        this.isConnected = true;
        events.onConnected(this, this.member!);
      }
      return connect(local, receiver);
    };
    return peers;
  }
}
