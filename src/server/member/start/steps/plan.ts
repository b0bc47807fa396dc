/** The first step of a restart: locks and reads the data directory, and lets `../start-plan.ts` decide. It changes nothing. */
import type { Snapshot } from "../../../../base/proto/raft.js";
import type { WalSnapshot } from "../../../../base/proto/wal.js";
import type { EtcdVersion } from "../../../../base/versions/index.js";
import { databaseFacts, type DatabaseFacts } from "../../../../storage/data-directory/index.js";
import { readHistory, type LogHistory } from "../../../../storage/wal/history.js";
import { START_CHUNK_BYTES } from "../../../../storage/wal/segment-stream.js";
import type { BootContext } from "../booted.js";
import type { PreviousState } from "../previous-transaction/read-previous.js";
import { gatherStartFacts, type GatheredFacts } from "../start-facts.js";
import { planStart, type StartPlan } from "../start-plan.js";
import { versionAtRestart } from "../start-version.js";
import { OpenDb } from "./database-file.js";

/** What the directory has, and what to do with it. */
export interface Planned {
  readonly db: OpenDb;
  /** Of `db` as it was found; undefined if it is missing or empty. */
  readonly stored: DatabaseFacts | undefined;
  readonly history: LogHistory;
  readonly gathered: GatheredFacts;
  readonly plan: StartPlan;
  readonly version: EtcdVersion;
  /** The snapshot record from which the log is read. */
  readonly at: WalSnapshot | undefined;
  /** The content of that snapshot's file. */
  readonly file: Snapshot | undefined;
}

/** @throws MemberError if the directory is refused */
export async function planRestart(
  { platform, options, layout, hooks, opened }: BootContext,
  previous: PreviousState | undefined,
): Promise<Planned> {
  const { disk } = platform;
  const { segmentBytes } = options;
  const db = new OpenDb(platform, options, layout, hooks);
  opened.push(db);
  if (((await disk.stat(layout.dbPath))?.size ?? 0) > 0) await db.open(previous?.txid); // its lock keeps other servers out of the directory
  const stored = db.backend === undefined ? undefined : databaseFacts(db.backend);
  const history = await readHistory(platform, layout.walDir, { segmentBytes, chunkBytesMax: START_CHUNK_BYTES });
  const gathered = await gatherStartFacts(platform, layout, history, stored, previous?.abandoned);
  const plan = planStart(gathered.facts);
  const version = versionAtRestart(options.emulate, gathered.facts, plan);
  const file = gathered.snapshots.find(({ metadata }) => metadata.index === plan.snapshot?.index);
  return { db, stored, history, gathered, plan, version, at: plan.snapshot ?? plan.record, file };
}
