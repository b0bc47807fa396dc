/**
 * Each kind of source, given to each command that reads one
 * (docs/reference/recovery.md#low-level-commands, "Sources").
 *
 * All sources have the key `color`: `green` at revision 2, `blue` at revision 3. The archive's
 * snapshot is of revision 2; its log has both.
 */
import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { shellWord } from "../../src/base/display/shell-word.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { until } from "../../src/base/test-support/until.ts";
import type {
  ResponseLine,
  SourceView,
  VerdictView,
  VersionsView,
} from "../../src/tools/explorer/views.ts";
import { CommandRunner, type CommandOutput } from "../support/command-runner.ts";
import { COPIED_ARCHIVE } from "../support/copied-archive.ts";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { flagsOf, isOwn, usageOf } from "../../src/cli/command/command.ts";

/**
 * `db` is a part of a directory, but some commands treat it as a file. `serverUrl` and `backupUrl`
 * stand for URLs.
 */
const SOURCES = {
  directory: ["data", "data/member", "data/member/wal", "data/member/snap"],
  db: ["data/member/snap/db"],
  snapshot: ["backup.db"],
  archive: ["archive", "archive/wal", "archive/snapshots"],
  server: ["serverUrl"],
  backup: ["backupUrl"],
  empty: ["empty"],
  missing: ["missing"],
} as const;

/** Checks the outcome of a command. */
type Cell = (output: CommandOutput, given: string) => void;

interface Row extends Record<keyof typeof SOURCES, Cell> {
  /**
   * The words after the name. `SOURCE` is replaced by the source, and `NEW` by a path that does not
   * exist.
   */
  readonly words: string;
  /**
   * For a command that runs until Ctrl-C: waits until it has done its work, and returns what is
   * checked in place of its output.
   */
  readonly observe?: (output: CommandOutput) => Promise<string>;
}

const prints =
  (stdout: RegExp, stderr = /^$/, code = 0): Cell =>
  (output) => {
    assert.match(output.stderr, stderr);
    assert.match(output.stdout, stdout);
    assert.equal(output.code, code);
  };

/** One line on standard error, and nothing else. */
const fails =
  (text: RegExp, code = 1): Cell =>
  (output, given) => {
    prints(/^$/, text, code)(output, given);
    assert.match(output.stderr, /^.*\n$/);
    assert.ok(output.stderr.includes(given), output.stderr);
  };

const refuses = (kind: string, need: string, wayOut: string, code = 1): Cell =>
  fails(new RegExp(` is ${kind}.*: this command needs ${need}; .*${wayOut}`), code);

const [DIRECTORY, FILE, ARCHIVE, URL] = [
  "a data directory",
  "a single file",
  "an archive",
  "the URL of a server",
];
const BACKUP = "the URL of a backup";
const NEWEST_SNAPSHOT =
  /^walnut: \S+ is an archive: reading its newest snapshot, of revision 2\. .*recover .*\n$/;
const NOT_THERE = fails(/stat .*: no such file or directory/);

const OPEN_PORT = fails(/LOG_DENIED: .*this port admits everybody.*name a member's data directory/);

const NO_LOG = {
  server: refuses(URL, "a log", "name a data directory"),
  empty: fails(/no \.wal file at empty, which is neither .*: name a data directory/),
  missing: fails(/no \.wal file at \S*missing, which does not exist: name a data directory/),
};

const noDb = (code = 1): Pick<Row, "empty" | "missing"> => ({
  empty: fails(/no db at \S*empty, which is neither .*: name a data directory/, code),
  missing: fails(/no db at \S*missing, which does not exist: name a data directory/, code),
});

function readsLog(words: string, result: Cell, archive = result): Row {
  const snapshot = refuses(FILE, "a log", "name a data directory");
  const backup = refuses(BACKUP, "the files of a log", "walnut log file:");
  return { words, directory: result, db: result, archive, snapshot, backup, ...NO_LOG };
}

function readsLogOrFile(words: string, withLog: Cell, alone: Cell): Row {
  return {
    words,
    directory: withLog,
    archive: withLog,
    backup: withLog,
    db: alone,
    snapshot: alone,
    ...NO_LOG,
  };
}

/** @param archived the output for the archive's snapshot */
function readsDatabase(words: string, newest: RegExp, archived: RegExp): Row {
  const result = prints(newest);
  const server = refuses(URL, "a database file", "walnut snapshot save FILE --endpoints=unix:");
  const archive = prints(archived, NEWEST_SNAPSHOT);
  const backup = refuses(BACKUP, "a database file", "walnut recover file:\\S+ --to end");
  return {
    words,
    directory: result,
    db: result,
    snapshot: result,
    archive,
    server,
    backup,
    ...noDb(),
  };
}

function readsDatabaseOrServer(words: string, newest: RegExp, archived: RegExp): Row {
  return {
    ...readsDatabase(words, newest, archived),
    server: prints(newest),
    backup: prints(newest),
  };
}

const UNCONFIRMED = prints(/last entry +\d+/, /Nothing was changed/, 2);
const NO_MEMBER = fails(/(has no member's data|is a URL, not a path): name the --data-dir/);
/** The source is accepted, and the command goes on to look for the member. */
const NO_RECEIVER = prints(/^$/, /no member waits for a restore/, 1);
const ORDER: Row = {
  words: "SOURCE",
  directory: UNCONFIRMED,
  db: UNCONFIRMED,
  snapshot: NO_MEMBER,
  archive: NO_MEMBER,
  server: NO_MEMBER,
  backup: fails(/is a URL, not a path: leave out file:/),
  empty: NO_MEMBER,
  missing: NO_MEMBER,
};

function readsMember(words: string, result: Cell, unknown: Cell): Row {
  return {
    words,
    directory: result,
    db: result,
    snapshot: refuses(FILE, DIRECTORY, "walnut db check"),
    archive: refuses(ARCHIVE, DIRECTORY, "walnut archive verify"),
    server: refuses(URL, DIRECTORY, "--data-dir of a stopped member"),
    backup: refuses(BACKUP, DIRECTORY, "walnut archive verify.*leave out file://"),
    empty: unknown,
    missing: unknown,
  };
}

const notArchive = (kind: string): Cell => refuses(kind, ARCHIVE, "--to");
const VERIFIED = prints(/entries 1 to \d+[^]*revision 3/);
const BOTH_PUTS = prints(/put "color" "green"[^]*put "color" "blue"/);
const RESTORED = prints(/^$/, /is member \w+ of cluster/);
const UNDAMAGED = prints(/^$/, /has no damaged page/, 1);
/** The archiver has found the log, and has read who wrote it: the server is of another cluster. */
const OF_ANOTHER_MEMBER = prints(
  /^$/,
  /ARCHIVE_OTHER_LOG: the log in \S+\/(member|archive)\/wal is that of member \w+/,
  1,
);
const DEFRAGMENTED = prints(/^$/, /^walnut: the size of \S+ is/);
const OPENED = (kind: string, versions: string, stderr?: RegExp): Cell =>
  prints(new RegExp(`^${kind}: ${versions}$`), stderr);

/** The commands that change a source come last. */
const TABLE: Readonly<Record<string, Row>> = {
  log: { ...readsLog("SOURCE", BOTH_PUTS), backup: BOTH_PUTS, server: OPEN_PORT },
  "wal dump": readsLog("SOURCE", BOTH_PUTS),
  "wal verify": readsLog(
    "SOURCE",
    prints(/verdict +whole\n$/),
    prints(/verdict +whole\n +not compared with db/),
  ),
  history: {
    ...readsLogOrFile(
      "SOURCE color",
      prints(/green[^]*blue/),
      prints(/green[^]*blue/, /has no requests/),
    ),
    server: OPEN_PORT,
    backup: prints(
      /^revision 2: [^]*"green"[^]*^revision 3: [^]*"blue"/m,
      /^(walnut: The log begins at entry \d+: .*\n)?$/,
    ),
  },
  recover: readsLogOrFile(
    "SOURCE --to rev:3 -o NEW",
    prints(
      /at revision 3\n(Includes all log entries|Made from \S+ and the log entries|The keys are from the history in \S+\/data\/member\/snap\/db)/,
    ),
    prints(/at revision 3\nThe keys are from the history/),
  ),
  undo: {
    ...readsLogOrFile(
      "SOURCE --revision 3",
      prints(/overwritten +color/),
      prints(/overwritten +color/),
    ),
    server: prints(/overwritten +color/),
  },
  import: {
    ...readsDatabaseOrServer(
      "SOURCE --dry-run --endpoints serverUrl",
      /1 unchanged/,
      /color +blue → green/,
    ),
    missing: fails(/missing: no such file or directory/),
  },
  sizes: readsDatabaseOrServer("SOURCE", /2 versions, revision 3/, /1 version, revision 2/),
  export: readsDatabaseOrServer("SOURCE", /"color".*"blue"/, /"color".*"green"/),
  diff: {
    ...readsDatabaseOrServer("backup.db SOURCE", /Both are at revision 3/, /^$/),
    archive: prints(/a continues the history of b, with revision 3/, NEWEST_SNAPSHOT, 1),
    ...noDb(2),
  },
  open: {
    words: "SOURCE",
    observe: readPage,
    directory: OPENED("healthy directory", "blue by a request, green by a request"),
    db: OPENED("file", "blue, green"),
    snapshot: OPENED("file", "blue, green"),
    archive: OPENED(
      "archive",
      "blue by a request, green by a request",
      /is an archive: .* newest snapshot/,
    ),
    backup: OPENED(
      "archive",
      "blue by a request, green by a request",
      /^walnut: older snapshots .*archive verify.*\n$/,
    ),
    server: OPENED("server", "blue, green"),
    ...noDb(),
  },
  "db check": readsDatabase("SOURCE", /db: consistent/, /snapshots\/\S+\.db: consistent/),
  "db stats": readsDatabase("SOURCE", /^key +2 /m, /^key +1 /m),
  "db salvage": {
    ...readsDatabase("SOURCE -o NEW", /^$/, /^$/),
    directory: UNDAMAGED,
    db: UNDAMAGED,
    snapshot: UNDAMAGED,
    archive: UNDAMAGED,
  },
  hashkv: { ...readsDatabase("SOURCE", /^\d+, 3, -1\n$/, /^\d+, 2, -1\n$/), missing: NOT_THERE },
  "snapshot status": { ...readsDatabase("SOURCE", /^\w+, 3, /, /^\w+, 2, /), missing: NOT_THERE },
  "snapshot restore": {
    words: "SOURCE --data-dir NEW --skip-hash-check",
    directory: refuses(DIRECTORY, "a snapshot file", "walnut recover \\S+ --to end"),
    db: RESTORED,
    snapshot: RESTORED,
    archive: refuses(ARCHIVE, "a snapshot file", "walnut recover \\S+ --to end"),
    backup: RESTORED,
    server: refuses(URL, "a snapshot file", "walnut snapshot save"),
    empty: fails(/open \S+: no such file or directory/),
    missing: fails(/open \S+: no such file or directory/),
  },
  doctor: readsMember(
    "SOURCE",
    prints(/^\S+\/data\s[^]*ealthy/),
    fails(/DIRECTORY_NOT_FOUND: \S+ is no data directory/),
  ),
  "check v2store": readsMember(
    "--data-dir SOURCE",
    prints(/^No custom content/),
    fails(/WAL_NOT_FOUND/),
  ),
  "archive verify": {
    words: "SOURCE",
    // `member` has a folder `wal`, like an archive without snapshots.
    directory: (output, given) =>
      (given === "data/member" ? VERIFIED : notArchive(DIRECTORY))(output, given),
    db: notArchive(DIRECTORY),
    snapshot: notArchive(FILE),
    archive: VERIFIED,
    backup: prints(/Can be recovered[^]*revision 3/),
    server: notArchive(URL),
    empty: fails(/ARCHIVE_NOT_FOUND/),
    missing: fails(/ARCHIVE_NOT_FOUND/),
  },
  "autopilot continue": ORDER,
  "autopilot restore": {
    words: "NEW SOURCE --wait 0",
    directory: refuses(DIRECTORY, "a snapshot file", "walnut recover \\S+ --to end"),
    db: NO_RECEIVER,
    snapshot: NO_RECEIVER,
    archive: refuses(ARCHIVE, "a snapshot file", "walnut recover \\S+ --to end"),
    backup: NO_RECEIVER,
    server: refuses(URL, "a snapshot file", "walnut snapshot save"),
    empty: fails(/there is no file/),
    missing: fails(/there is no file/),
  },
  "autopilot set-aside": ORDER,
  "wal repair": readsLog("SOURCE", prints(/ends correctly at byte \d+: nothing was changed/)),
  migrate: readsMember(
    "--data-dir SOURCE --target-version 3.5",
    prints(/^$/, /\/data is 3\.5 already/),
    NOT_THERE,
  ),
  defrag: {
    words: "--data-dir SOURCE",
    directory: DEFRAGMENTED,
    db: DEFRAGMENTED,
    snapshot: DEFRAGMENTED,
    archive: refuses(ARCHIVE, DIRECTORY, "--data-dir of a stopped member"),
    backup: refuses(BACKUP, DIRECTORY, "--data-dir of a stopped member"),
    server: refuses(URL, DIRECTORY, "--endpoints"),
    ...noDb(),
  },
  // Last, because it lowers the priority of the process.
  "archive run": readsLog(
    "SOURCE --to storeUrl --backup-recipient=none --endpoints serverUrl",
    OF_ANOTHER_MEMBER,
  ),
};

const folder = mkdtempSync(join(tmpdir(), "walnut-sources-"));
const runner = new CommandRunner(folder);
let server: Walnut;
let paths = 0;
const backupUrl = `file://${join(folder, "bucket")}`;
const storeUrl = `file://${join(folder, "store")}`;

const start = (name: string, url?: string): Promise<Walnut> =>
  Walnut.start({
    dataDir: join(folder, name),
    initialClusterToken: name,
    backup: url === undefined ? undefined : { url, recipients: ["none"] },
    member: { emulate: "3.5", segmentBytes: 64 * 1024 },
  });

async function paint({ client }: Walnut, color: string): Promise<void> {
  await client.put("color", color);
}

const namesIn = (path: string): string[] =>
  existsSync(join(folder, path)) ? readdirSync(join(folder, path)) : [];

before(async () => {
  for (const name of ["empty", "store"]) mkdirSync(join(folder, name));
  const restore = `cp ${shellWord(COPIED_ARCHIVE)}/%f %p`;
  assert.equal(
    (await runner.start(["archive", "fetch", "archive", "--restore-command", restore]).ended).code,
    0,
  );
  const first = await start("data");
  try {
    const endpoints = `--endpoints=${first.clientUrls[0]!}`;
    await paint(first, "green");
    await paint(first, "blue");
    assert.equal((await runner.start(["snapshot", "save", "backup.db", endpoints]).ended).code, 0);
  } finally {
    await first.stop();
  }
  for (const copy of ["above/data", "several/a", "several/b", "nested", "nested/cluster"]) {
    cpSync(join(folder, "data"), join(folder, copy), { recursive: true });
  }
  for (const empty of ["above/data/below", "nested/below"]) mkdirSync(join(folder, empty));
  mkdirSync(join(folder, "bucket"));
  const backedUp = await start("backed-up", backupUrl);
  try {
    await until(() => namesIn("bucket/timelines").includes("000001.json"), "a timeline");
    for (const color of ["green", "blue"]) await paint(backedUp, color);
  } finally {
    await backedUp.stop();
  }
  server = await start("running");
  for (const color of ["green", "blue"]) await paint(server, color);
});

after(async () => {
  await runner.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

/** The kind of source that the page shows, and the versions of `color`. */
async function readPage(output: CommandOutput): Promise<string> {
  await until(() => output.code !== undefined || output.stdout !== "", "the address");
  if (output.code !== undefined) return output.stdout;
  const view = async <View>(path: string): Promise<View> => {
    const text = await (await fetch(`${output.stdout.split("\n")[0]!}api/${path}`)).text();
    const last = JSON.parse(text.trimEnd().split("\n").at(-1)!) as ResponseLine<View>;
    assert.equal(last.kind, "result", text);
    return last.result;
  };
  const { kind } = await view<SourceView>("source");
  const verdict = kind === "directory" ? `${(await view<VerdictView>("verdict")).kind} ` : "";
  const { versions } = await view<VersionsView>(
    `versions?key=${Buffer.from("color").toString("base64url")}`,
  );
  const values = versions.map(
    ({ value, request }) => `${value}${request === null ? "" : " by a request"}`,
  );
  return `${verdict}${kind}: ${values.join(", ")}`;
}

async function runCell(
  name: string,
  { words, observe }: Row,
  given: string,
): Promise<CommandOutput> {
  const values: Record<string, string> = {
    SOURCE: given,
    NEW: `new-${++paths}`,
    storeUrl,
    serverUrl: server.clientUrls[0]!,
  };
  const { output, ended } = runner.start(
    `${name} ${words}`.split(" ").map((word) => values[word] ?? word),
  );
  if (observe === undefined) return ended;
  let observed: string;
  try {
    observed = await observe(output);
  } finally {
    if (output.code === undefined) runner.interrupt();
    await ended;
  }
  return { ...output, stdout: observed };
}

/** Their sources are files and archives. */
const WITHOUT_DIRECTORY = /^(snapshot restore|archive verify|autopilot restore)$/;
/** They change a member, or usually read a file. */
const NEEDS_EXISTING =
  /^(db |hashkv|snapshot status|check v2store|autopilot |wal repair|migrate|defrag)/;

async function checkNearby(name: string, row: Row): Promise<void> {
  for (const given of ["above", "above/data/below", "above/data/missing"]) {
    const output = await runCell(name, row, given);
    // It writes, so it does not guess.
    if (name === "import") {
      fails(/(is near it|no db at|missing: no such file or directory)/)(output, given);
    } else if (name === "doctor") {
      prints(/^$/, /start it with --data-dir=\S+\/above\/data /, 1)(output, given);
    } else if (given.endsWith("missing") && NEEDS_EXISTING.test(name)) row.missing(output, given);
    else {
      const note = `walnut: ${given} is no data directory: using ${join(folder, "above/data")}\n`;
      assert.ok(output.stderr.startsWith(note), output.stderr);
      row.directory({ ...output, stderr: output.stderr.slice(note.length) }, given);
    }
  }
  for (const [given, candidates] of [
    ["several", /\/several\/a\b.*\/several\/b\b/],
    ["nested/below", name === "doctor" ? /\/nested\/member/ : /\/nested, \S+\/nested\/cluster\n/],
  ] as const) {
    prints(/^$/, candidates, name === "diff" ? 2 : 1)(await runCell(name, row, given), given);
  }
}

test("autopilot restore finds the member that waits one level down", async () => {
  mkdirSync(join(folder, "waiting/cluster"), { recursive: true });
  writeFileSync(join(folder, "waiting/cluster/autopilot-vacancy.json"), "{}");
  const { stderr } = await runner.start([
    "autopilot",
    "restore",
    "waiting",
    "backup.db",
    "--wait=0",
  ]).ended;
  assert.match(
    stderr,
    /waiting is no data directory: using \S+\/waiting\/cluster\n.*AUTOPILOT_MALFORMED/,
  );
});

for (const [name, row] of Object.entries(TABLE)) {
  if (!WITHOUT_DIRECTORY.test(name)) {
    test(`${name} finds a data directory one level up or down, and rejects several`, () =>
      checkNearby(name, row));
  }
  test(`${name} reads or refuses each kind of source`, async (t) => {
    for (const kind of Object.keys(SOURCES) as (keyof typeof SOURCES)[]) {
      for (const source of SOURCES[kind]) {
        let given: string = source;
        if (kind === "server") given = server.clientUrls[0]!;
        else if (kind === "backup") given = backupUrl;
        await t.test(source, async () => row[kind](await runCell(name, row, given), given));
      }
    }
  });
}

test("the table has every command that reads a source", () => {
  const names = allCommands()
    .filter(
      ([, command]) =>
        isOwn(command) ||
        /<(file|path|dir)/.test(usageOf(command)) ||
        flagsOf(command).some(({ long }) => long === "--data-dir"),
    )
    .map(([name]) => name);
  const withoutSource = [
    "archive fetch",
    "archive hand-over",
    "snapshot save",
    "top",
    "init",
    "certificate",
    "auth export",
    "auth import",
    "auth diff",
    "authority add",
    "authority switch",
    "authority remove",
    "authority list",
    "authority revoke",
  ];
  assert.deepEqual(
    Object.keys(TABLE).sort(),
    names.filter((name) => !withoutSource.includes(name)).sort(),
  );
});
