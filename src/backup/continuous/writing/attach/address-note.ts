/**
 * A clone with unchanged settings advertises its original's address, which its machine does not have. A member behind NAT lacks its address too,
 * but never had it. So a member notes the advertised addresses that it has had on an interface, in a file that is cloned with its data.
 */
import { canonicalAddress } from "../../../../base/addresses/ip-address.js";
import { utf8FromText } from "../../../../base/binary/text.js";
import { DiskError, joinPath, publishFile } from "../../../../base/platform/index.js";
import type { BackupSource, SourceStatus } from "../../../service/index.js";
import { maybeReadText } from "../../../archive/layout.js";
import type { BackupDependencies } from "../../dependencies.js";
import { RECORD_BYTES_MAX } from "../../format/records.js";

const ADDRESS_FILE = "backup-addresses.txt";
/** How often a member looks for an advertised address that it has not had yet. */
const LOOK_MS = 5000;

type Dependencies = Pick<BackupDependencies, "disk" | "clock" | "log" | "ownAddresses"> & {
  readonly source: Pick<BackupSource, "memberDir">;
};
type Advertised = Pick<SourceStatus, "movedTo" | "peerUrls" | "clientUrls">;

export class AddressNote {
  readonly #d: Dependencies;
  readonly #path: string;
  /** On the monotonic clock. */
  #nextLookAt = -Infinity;

  constructor(d: Dependencies) {
    this.#d = d;
    this.#path = joinPath(d.source.memberDir, ADDRESS_FILE);
  }

  /** Notes the advertised addresses, once the machine has one. A failure must not stop the backup, and is only logged. */
  async onStatus(status: Advertised): Promise<void> {
    const { clock, log } = this.#d;
    if (clock.now() < this.#nextLookAt) return;
    const own = this.#ownAddresses();
    const present = hostsOf(status).filter((host) => own.includes(host));
    this.#nextLookAt = present.length === 0 ? clock.now() + LOOK_MS : Infinity;
    if (present.length === 0) return;
    try {
      if ((await this.#read()).join() !== present.join()) await this.#write(present);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      log.warn("cannot note this machine's address, by which a clone would be recognized", { error: error.detail });
    }
  }

  /** An advertised address that the member has had, if the machine now has none of them. @throws DiskError */
  async maybeLost(status: Advertised): Promise<string | undefined> {
    const [own, hosts] = [this.#ownAddresses(), hostsOf(status)];
    if (own.length === 0 || hosts.some((host) => own.includes(host))) return undefined;
    return (await this.#read()).find((host) => hosts.includes(host));
  }

  /** Call it when the member was given the backup without its address, so that its next start needs no person. @throws DiskError */
  forget(): Promise<void> {
    return this.#write([]);
  }

  #ownAddresses(): string[] {
    return (this.#d.ownAddresses?.() ?? []).map(canonical);
  }

  async #read(): Promise<string[]> {
    const text = await maybeReadText(this.#d.disk, this.#path, RECORD_BYTES_MAX);
    return text?.match(/\S+/g) ?? [];
  }

  #write(hosts: readonly string[]): Promise<void> {
    const bytes = utf8FromText(`${hosts.join("\n")}\n`);
    return publishFile(this.#d.disk, `${this.#path}.tmp`, this.#path, (file) => file.write([bytes], 0));
  }
}

const canonical = (host: string): string => canonicalAddress(host) ?? host;

/** A single member often leaves its peer URL at `localhost`. */
function hostsOf({ movedTo, peerUrls = [], clientUrls = [] }: Advertised): string[] {
  const ofPeer = addressesIn(movedTo ?? peerUrls);
  return ofPeer.length > 0 ? ofPeer : addressesIn(clientUrls);
}

/** Each machine has the loopback addresses, so they are left out. A name is not resolved: its address may change without a move. */
function addressesIn(urls: readonly string[]): string[] {
  const hosts = urls.flatMap((url) => /^https?:\/\/\[?(.+?)\]?:\d+$/.exec(url)?.[1] ?? []);
  return hosts.map(canonical).filter((host) => host !== "localhost" && host !== "::1" && !host.startsWith("127."));
}
