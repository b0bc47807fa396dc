/**
 * The _notes_ are what autopilot remembers about a member across starts, in
 * `member/autopilot.json`. The file is inside `member`, so that it is moved, copied and lost
 * together with the data that it describes. A member without autopilot uses the file only for
 * `force-flag.ts`.
 *
 * Most notes identify the member's _history_, the sequence of writes that its log belongs to. One
 * cluster ID can have two histories after a _forced start_, which is a start as with
 * `--force-new-cluster`. `autopilot/history/own-history.ts` explains that danger.
 */
import { CodedError } from "../../base/errors.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { writeJson } from "../../base/platform/publish.ts";
import { layoutOf, notesPathOf } from "../../storage/data-directory/layout.ts";
import {
  revisionBumpList,
  readRevisionBumps,
  type RevisionBump,
} from "../../storage/data-directory/revision-bumps.ts";
import { isSameFork, type Fork, fork } from "../../storage/membership/forks.ts";
import {
  count,
  flag,
  idText,
  list,
  object,
  optional,
  text,
  readJson,
} from "../../base/input/json.ts";
import { MemberError } from "../member/errors.ts";
import { readSettingFile } from "../member/setting-file.ts";

/** The content of the file. */
export interface NotesContent {
  /** The revision bumps in this history. */
  readonly raises?: readonly RevisionBump[] | undefined;
  /** Set while another cluster owns the backup. See `MemberHistory.conflict`. */
  readonly conflict?: string | undefined;
  /** The orders to take over the backup. See `MemberHistory.takesOver`. */
  readonly takesOver?: readonly string[] | undefined;
  /**
   * The forced starts that this history has gone through. They are kept here because the log loses
   * them when old WAL segments are purged, and the log of a new member never has them.
   */
  readonly forks: readonly Fork[];
  /** The IDs of the clusters that this cluster has replaced. See `History.replaced`. */
  readonly replaced: readonly string[];
  /**
   * The name of the history (`History.historyName`). It is valid only for this member ID, because
   * the file may outlast a log that a person deletes.
   */
  readonly history?: { readonly name: string; readonly memberId: string } | undefined;
  /** The peer URLs of current members that this member's list has ever contained. */
  readonly listedUrls: readonly string[];
  /**
   * Set if the member continued as the only voter while the backup storage did not respond, so that
   * it could not compare its log with the backup. The value is the index after which it continued.
   * If the backup has entries after that index, they are not this member's.
   */
  readonly uncheckedAfter?: number | undefined;
  /**
   * Set while the member waits because the backup has entries that its log lacks. It is the index
   * that the log must reach. It is stored so that the member keeps waiting even if the backup
   * storage fails later.
   */
  readonly awaitedIndex?: number | undefined;
  /** The `--name` of the last start. */
  readonly name?: string | undefined;
  /**
   * Whether the last start had `--force-new-cluster`. If this start has the flag too, the flag
   * counts as forgotten, and is ignored (`force-flag.ts`).
   */
  readonly isForceFlagSpent: boolean;
}

/** The part of the notes that members tell each other. */
interface ReportedHistory extends Pick<NotesContent, "raises" | "takesOver"> {
  readonly forks?: readonly Fork[] | undefined;
  readonly replaced?: readonly string[] | undefined;
}

const EMPTY_NOTES: NotesContent = {
  forks: [],
  replaced: [],
  listedUrls: [],
  isForceFlagSpent: false,
};

const notesContent = object<NotesContent>({
  forks: list(fork),
  replaced: list(text),
  history: optional(object<NonNullable<NotesContent["history"]>>({ name: idText, memberId: text })),
  listedUrls: list(text),
  isForceFlagSpent: flag,
  uncheckedAfter: optional(count),
  awaitedIndex: optional(count),
  name: optional(text),
  conflict: optional(text),
  takesOver: optional(list(text)),
  raises: optional(revisionBumpList),
});

/** Reads and writes the notes. A failure is logged, and does not stop the member. */
export class Notes {
  readonly #platform: Pick<Platform, "disk" | "log">;
  readonly #path: string;
  #content = EMPTY_NOTES;
  /** The content as it was last read or written. `save` compares with it. */
  #storedJson = JSON.stringify(EMPTY_NOTES);
  /** Whether a failure was logged since the last successful write. */
  #hasFailed = false;

  private constructor(platform: Pick<Platform, "disk" | "log">, path: string) {
    this.#platform = platform;
    this.#path = path;
  }

  /**
   * Reads the notes, and adds the revision bumps that the data directory records. If that fails,
   * the notes are empty, except that `isForceFlagSpent` is set, so that `--force-new-cluster` is
   * ignored.
   */
  static async read(platform: Pick<Platform, "disk" | "log">, dataDir: string): Promise<Notes> {
    const notes = new Notes(platform, notesPathOf(dataDir));
    try {
      notes.#content = await readContent(platform.disk, notes.#path);
      notes.#storedJson = JSON.stringify(notes.#content);
      notes.learn({ raises: await readRevisionBumps(platform.disk, layoutOf(dataDir)) });
    } catch (error) {
      notes.#onFailure(error);
      notes.#content = { ...EMPTY_NOTES, isForceFlagSpent: true };
    }
    return notes;
  }

  get content(): NotesContent {
    return this.#content;
  }

  /**
   * Adds the forced starts that the member's own log shows. A new forced start begins a new
   * history, so it clears the history's name. `save` stores both changes at once, so after a crash
   * before that, the next start finds the fork again.
   */
  learnOwn(memberId: string, forks: readonly Fork[]): void {
    const known = this.#content;
    this.learn({ forks });
    const hasNewFork = this.#content.forks.length > known.forks.length;
    const isNameOfThisMember = known.history?.memberId === memberId;
    if (hasNewFork || !isNameOfThisMember) this.#content = { ...this.#content, history: undefined };
  }

  /** Sets the name of the history. `save` stores it. */
  nameHistory(memberId: string, name: string): void {
    this.#content = { ...this.#content, history: { name, memberId } };
  }

  /**
   * Adds the forks, revision bumps, replaced clusters and orders to take over the backup that
   * another member of the same history reports. `save` stores them.
   */
  learn(history: ReportedHistory): void {
    const { forks = [], raises: bumps = [], replaced = [], takesOver } = history;
    const known = this.#content;
    const bumpsByIndex = new Map(
      [...(known.raises ?? []), ...bumps].map((bump) => [bump.index, bump]),
    );
    const newForks = forks.filter((each) => !known.forks.some((other) => isSameFork(each, other)));

    let content: NotesContent = {
      ...known,
      forks: [...known.forks, ...newForks].sort((a, b) => a.index - b.index),
      replaced: [...new Set([...known.replaced, ...replaced])],
    };
    if (bumps.length > 0) {
      content = {
        ...content,
        raises: [...bumpsByIndex.values()].sort((a, b) => a.index - b.index),
      };
    }
    if (takesOver !== undefined) {
      content = { ...content, takesOver: [...new Set([...(known.takesOver ?? []), ...takesOver])] };
    }
    this.#content = content;
  }

  /** Applies `change`, and writes the file if the notes differ from what it has. */
  async save(change: Partial<NotesContent> = {}): Promise<void> {
    this.#content = { ...this.#content, ...change };
    const json = JSON.stringify(this.#content);
    if (json === this.#storedJson) return;
    try {
      await writeJson(this.#platform.disk, this.#path, this.#content);
      this.#storedJson = json;
      this.#hasFailed = false;
    } catch (error) {
      this.#onFailure(error);
    }
  }

  #onFailure(error: unknown): void {
    if (!(error instanceof CodedError)) throw error;
    if (!this.#hasFailed) {
      this.#platform.log.warn("autopilot cannot use its notes", {
        path: this.#path,
        error: error.detail,
      });
    }
    this.#hasFailed = true;
  }
}

/** @throws CodedError if the file exists, but cannot be read or is malformed */
async function readContent(disk: Disk, path: string): Promise<NotesContent> {
  if ((await disk.stat(path)) === undefined) return EMPTY_NOTES;
  const json = await readSettingFile(disk, "a file of autopilot", path);
  return readJson(
    json,
    notesContent,
    path,
    (detail) => new MemberError("DATA_DIR_UNUSABLE", detail),
  );
}
