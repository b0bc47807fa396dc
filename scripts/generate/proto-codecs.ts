/**
 * Adapts the code that ts-proto generates to Walnut's own reader and writer.
 * `src/base/proto/binary.ts` explains why Walnut has those.
 */
import { posix } from "node:path";

type Change = readonly [pattern: RegExp, replacement: string | ((match: string) => string)];

/** The changes to each file, in the order in which they are applied. */
const CHANGES: readonly Change[] = [
  // The writer has its own range checks.
  [
    /\n *if \(\s*BigInt\.as(?:Int|Uint)N\(64,[^{}]*\{\s*throw new globalThis\.Error\([^;]*\);\s*\}/g,
    "",
  ],
  // A field that is a `number` is written without a detour through `bigint`.
  [/\.(u?int64)\(BigInt\(([^()]*)\)\)/g, ".$1Number($2)"],
  // `create` must not turn a number that has lost digits into another ID.
  [/\bBigInt\((object\.[\w.]+)\)/g, 'exactBigint($1, "an ID")'],
  // The reader returns the right type itself.
  [/longToNumber\(reader\.(u?int64)\(\)\)/g, "reader.$1Number()"],
  [/reader\.(u?int64)\(\) as bigint/g, "reader.$1()"],
  // The reader limits the depth of nested messages itself, which needs no `try`.
  [
    /\n *const previousRecursionDepth[^;]*;\n *if \(previousRecursionDepth >= 100\) \{[^{}]*\}\n *\(reader as any\)[^;]*;\n *try \{\n *const end = [^;]*;/g,
    "\n    const end = reader.begin(length);",
  ],
  [
    /\n *return message;\n *\} finally \{[^{}]*\}/g,
    "\n      reader.end(end);\n      return message;",
  ],
  // Without the `try`, the loop is indented less.
  [
    /(?<=reader\.begin\(length\);\n)[\s\S]*?return message;/g,
    (body) => body.replace(/^ {2}/gm, ""),
  ],
  // The reader decides what a wrong wire type or an invalid tag means. The loop does not just end.
  [/if \(tag !== (\d+)\) \{\s*break;\s*\}\n/g, "if (tag !== $1) reader.wrongWireType(tag);"],
  [
    /if \(\(tag & 7\) === 4 \|\| tag === 0\) \{\s*break;\s*\}\s*reader\.skip\(tag & 7\);/g,
    "reader.skip(tag);",
  ],
  // Tags and sizes are not cut to 32 bits.
  [/const tag = reader\.uint32\(\)/g, "const tag = reader.tag()"],
  [/(?<=decode\(reader, |const end2 = )reader\.uint32\(\)/g, "reader.size()"],
  // All empty fields share one array.
  [/new Uint8Array\(0\)/g, "EMPTY_BYTES"],
  // The name of an enum value that the definitions do not have is its number, as in Go. Clients may
  // send any number.
  [
    /(ToJSON\(object: \w+\): string \{\s*switch \(object\) \{[^{}]*default:\s*)throw new [^;]*;/g,
    "$1return String(object);",
  ],
  // These helpers are now unused, or imported.
  [/\nfunction (?:longToNumber|base64FromBytes)\([\s\S]*?\n\}\n/g, ""],
];

/** If one of these texts remains, a newer ts-proto has written code that no change matches. */
const FORBIDDEN_TEXTS = [
  "longToNumber",
  "BigInt.as",
  "globalThis as any",
  "reader as any",
  "reader.len",
  "Recursion",
  "new Uint8Array",
  "@bufbuild",
];

/** The names that the changed code may use, by the module below `src/` that exports them. */
const NAMES_BY_MODULE = {
  "base/binary/bytes.ts": ["EMPTY_BYTES"],
  "base/input/exact-integers.ts": ["exactBigint"],
  "base/proto/base64.ts": ["base64FromBytes"],
  "base/proto/binary.ts": ["BinaryReader", "BinaryWriter"],
};

const LIBRARY_IMPORT =
  /^import \{ BinaryReader, BinaryWriter \} from "@bufbuild\/protobuf\/wire";$/m;

/** Returns the adapted code of a file. `name` is its path below `src/base/proto/generated`. */
export function adaptCodecs(name: string, generatedCode: string): string {
  let code = generatedCode;
  for (const change of CHANGES) code = applyChange(code, change);
  code = code.replace(LIBRARY_IMPORT, importsFor(name, code));

  const leftover = FORBIDDEN_TEXTS.find((text) => code.includes(text));
  if (leftover !== undefined) {
    throw new Error(`${name}: "${leftover}" remains: the generator's output has changed`);
  }
  return code;
}

function applyChange(code: string, [pattern, replacement]: Change): string {
  // Each type of replacement has its own overload of `replace`.
  if (typeof replacement === "string") return code.replace(pattern, replacement);
  return code.replace(pattern, replacement);
}

/** Returns the import statements for those of Walnut's names that the code uses. */
function importsFor(fileName: string, code: string): string {
  const directory = posix.dirname(posix.join("base/proto/generated", fileName));
  const body = code.replace(/^import .*$/gm, "");
  const statements: string[] = [];
  for (const [module, names] of Object.entries(NAMES_BY_MODULE)) {
    const usedNames = names.filter((name) => new RegExp(`\\b${name}\\b`).test(body));
    if (usedNames.length === 0) continue;
    const path = posix.relative(directory, module);
    statements.push(`import { ${usedNames.join(", ")} } from "${path}";`);
  }
  return statements.join("\n");
}
