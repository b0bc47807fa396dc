/**
 * The error codes that the source can throw, and those that docs/reference/errors.md describes.
 *
 *     node test/support/error-codes.ts      prints the codes that are missing on the page, with their source file
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT } from "./binaries.ts";

/** An error code is a literal of capital letters with at least one underscore, as in `"WAL_GAP"`. */
const LITERAL = /"([A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+)"/g;

/** Literals of this form that are not error codes. */
const NO_CODES = [
  /^ETCD(CTL)?_/, // names of environment variables
  /^WALNUT_/,
  /^UV_/,
  /^AWS_/,
  /^(HTTPS?_PROXY|JOURNAL_STREAM|NODE_OPTIONS|NOTIFY_SOCKET|RES_OPTIONS|RUNTIME_DIRECTORY)$/,
  /^(Z_BUF_ERROR|WHEN_REQUIRED)$/, // of zlib and the AWS SDK
  /^ERR_/,
  /^CLUSTER_(STATE|TOKEN)$/,
];

/** Files with constants of gRPC, TLS and etcd, which are not error codes. */
const VOCABULARY = [
  "src/base/proto/generated/",
  "src/net/grpc/status.ts",
  "src/net/tls/cipher-suites.ts",
];

/** All error codes in the source, with the first file that contains each. */
export function collectCodes(project: string): Map<string, string> {
  const codes = new Map<string, string>();
  const files = readdirSync(join(project, "src"), { recursive: true, encoding: "utf8" })
    .map((name) => `src/${name}`)
    .filter(
      (path) =>
        path.endsWith(".ts") && !path.endsWith(".test.ts") && !path.includes("/test-support/"),
    )
    .filter((path) => !VOCABULARY.some((start) => path.startsWith(start)))
    .sort();
  for (const file of files) {
    for (const line of readFileSync(join(project, file), "utf8").split("\n")) {
      if (/^\s*(\/?\*|\/\/)/.test(line)) continue;
      for (const [, code] of line.matchAll(LITERAL)) {
        if (NO_CODES.some((pattern) => pattern.test(code!)) || codes.has(code!)) continue;
        codes.set(code!, file);
      }
    }
  }
  return codes;
}

/** A row of the table. */
export interface Row {
  readonly meaning: string;
  readonly advice: string;
}

/** The rows of docs/reference/errors.md: `| `CODE` | meaning | what to do |`. */
export function catalogued(project: string): Map<string, Row> {
  const rows = new Map<string, Row>();
  for (const line of readFileSync(join(project, "docs/reference/errors.md"), "utf8").split("\n")) {
    const match = /^\| `([A-Z0-9_]+)` +\| (.+?) +\| (.+?) +\|$/.exec(line);
    if (match !== null) rows.set(match[1]!, { meaning: match[2]!, advice: match[3]! });
  }
  return rows;
}

if (process.argv[1] === import.meta.filename) {
  const page = catalogued(PROJECT);
  for (const [code, file] of collectCodes(PROJECT)) {
    if (!page.has(code)) console.log(`${code}  ${file}`);
  }
}
