/**
 * Generates `src/base/proto/generated` from `src/base/proto/definitions`, without a network.
 *
 * ```sh
 * node scripts/generate/proto.ts [OUT]   # OUT is another output directory, for a test
 * ```
 *
 * buf parses the definitions, and ts-proto generates the codecs. The script also writes a table of
 * all fields, for code that accesses fields by name, such as the JSON gateway.
 */
import { execFileSync } from "node:child_process";
import {
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { adaptCodecs } from "./proto-codecs.ts";
import { type FileDescriptorSet, formatDescriptors } from "./proto-descriptors.ts";
import { ROOT } from "../project/manifest.ts";

const TOOLS = join(ROOT, "node_modules/.bin");
const DEFINITIONS = join(ROOT, "src/base/proto/definitions");

const TS_PROTO_OPTIONS = [
  // A 64-bit field is a `bigint`, as IDs need, unless its definition says `jstype = JS_NUMBER`.
  "forceLong=bigint",
  "useJsTypeOverride=true",
  "oneof=unions-value",
  "enumsAsLiterals=true",
  "unrecognizedEnum=false",
  // JSON keeps the names of the definitions, as etcd's gateway does.
  "snakeToCamel=keys",
  "protoJsonFormat=false",
  "outputJsonMethods=to-only",
  "outputServices=generic-definitions",
  "exportCommonSymbols=false",
  "useExactTypes=false",
  "annotateFilesWithVersion=false",
  "esModuleInterop=true",
  "importSuffix=.ts",
  "env=both",
];

const output = resolve(process.argv[2] ?? join(ROOT, "src/base/proto/generated"));
const files = generateCodecs();
files.set("descriptors.ts", generateDescriptors());

rmSync(output, { recursive: true, force: true });
for (const [name, code] of files) {
  const path = join(output, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, code);
}

/** Returns the code for each `.proto` file, by its path in the output directory. */
function generateCodecs(): Map<string, string> {
  using scratch = mkdtempDisposableSync(join(tmpdir(), "walnut-proto-"));
  const plugin = {
    local: join(TOOLS, "protoc-gen-ts_proto"),
    out: scratch.path,
    opt: TS_PROTO_OPTIONS,
  };
  const template = JSON.stringify({ version: "v2", plugins: [plugin] });
  runBuf("generate", DEFINITIONS, "--template", template);

  const codecs = new Map<string, string>();
  for (const name of globSync("**/*.ts", { cwd: scratch.path })) {
    codecs.set(name, adaptCodecs(name, readFileSync(join(scratch.path, name), "utf8")));
  }
  return codecs;
}

function generateDescriptors(): string {
  const json = runBuf("build", DEFINITIONS, "--exclude-source-info", "-o", "-#format=json");
  return formatDescriptors(JSON.parse(json) as FileDescriptorSet);
}

/** Runs buf, and returns its standard output. */
function runBuf(...args: string[]): string {
  return execFileSync(join(TOOLS, "buf"), args, {
    stdio: ["ignore", "pipe", "inherit"],
    encoding: "utf8",
  });
}
