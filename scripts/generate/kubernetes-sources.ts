/**
 * Reads the messages of Kubernetes' API from its Go packages.
 *
 * The numbers and types of the fields are in each `generated.proto`. That file does not say how a
 * field appears in JSON: its name, whether it is omitted when empty, and whether its own fields are
 * inlined into the parent. Those facts are in the tags of the Go types in the same directory.
 *
 * Packages have short names here, such as `core/v1`, and messages have names such as `core/v1.Pod`.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

export interface ProtoField {
  readonly number: number;
  readonly name: string;
  readonly shape: "single" | "repeated" | "map";
  /** A scalar, or the name of a message. For a map, it is the type of the values. */
  readonly type: string;
}

export interface ProtoMessage {
  readonly fields: readonly ProtoField[];
  /** Whether the message only wraps a Go `[]string`, which is an array in JSON. */
  readonly isStringList: boolean;
}

/** What a Go struct says about one of its fields. */
export interface GoField {
  readonly jsonName: string;
  /** The rest of the `json` tag, such as `omitempty`. */
  readonly jsonOptions: readonly string[];
  readonly isPointer: boolean;
}

export interface GoStruct {
  /** The fields, by their protobuf number. */
  readonly fields: ReadonlyMap<number, GoField>;
  /** Whether the struct has a `TypeMeta`, which makes it a kind. */
  readonly isKind: boolean;
}

const SCALARS = ["bool", "bytes", "int32", "int64", "string"];

const PROTO_MESSAGE = /^message (\w+) \{([^}]*)\}/gm;
const PROTO_FIELD = /(optional|repeated|required|map<string,) ([\w.]+)>? (\w+) = (\d+);/g;
const SHAPE_BY_LABEL: Readonly<Record<string, ProtoField["shape"]>> = {
  optional: "single",
  required: "single",
  repeated: "repeated",
  "map<string,": "map",
};

const GO_TEST_OR_GENERATED_FILE = /_test\.go$|^generated\.pb\.go$|^zz_/;
const GO_GROUP_NAME = /^(?:\/\/ \+groupName=|const GroupName = ")([\w.]*)/m;
const GO_STRING_LIST = /^type (\w+) \[\]string$/gm;
const GO_STRUCT = /^type (\w+) struct \{\n(.*?)^\}/gms;
const GO_FIELD = /^\t(?:\w+\s+)?(\S+)\s+`json:"([^"]*)".*?protobuf:"\w+,(\d+)/gm;
const GO_TYPE_META = /^\t(?:\w+\.)?TypeMeta\s+`json:"/m;
const GO_ALIAS = /^type (\w+) (?:= )?(\w+)\.(\w+)$/gm;

export class KubernetesSources {
  readonly messages = new Map<string, ProtoMessage>();
  /** The package of each `apiVersion`, such as `apps/v1`. */
  readonly packageByApiVersion = new Map<string, string>();

  readonly #structs = new Map<string, GoStruct>();
  /** For a Go type that repeats a type of another package, the name of that other type. */
  readonly #aliases = new Map<string, string>();
  readonly #stringLists = new Set<string>();

  /** Reads all packages below `directory`. */
  static read(directory: string): KubernetesSources {
    const sources = new KubernetesSources();
    for (const file of readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()) {
      if (file.endsWith("generated.proto")) sources.#readPackage(join(directory, file));
    }
    return sources;
  }

  /** Returns the Go struct from which a message was generated. */
  maybeStruct(messageName: string): GoStruct | undefined {
    const original = this.#aliases.get(messageName);
    return original === undefined ? this.#structs.get(messageName) : this.maybeStruct(original);
  }

  #readPackage(protoPath: string): void {
    const proto = readFileSync(protoPath, "utf8")
      .replace(/\/\*.*?\*\//gs, "")
      .replace(/\/\/.*$/gm, "");
    const packageName = shortPackageName(/^package ([\w.]+);/m.exec(proto)![1]!);

    const goFiles = readGoFiles(dirname(protoPath));
    for (const code of goFiles) this.#addGoTypes(code, packageName);
    this.#addApiVersion(goFiles, packageName);

    for (const [, name, body] of proto.matchAll(PROTO_MESSAGE)) {
      const fields = parseProtoFields(body!, packageName);
      const statementCount = body!.split(";").length - 1;
      if (fields.length !== statementCount) {
        throw new Error(`${protoPath}: ${name} has fields of an unknown form`);
      }
      const messageName = `${packageName}.${name}`;
      this.messages.set(messageName, { fields, isStringList: this.#stringLists.has(messageName) });
    }
  }

  #addApiVersion(goFiles: readonly string[], packageName: string): void {
    const groupNames = goFiles.map((code) => GO_GROUP_NAME.exec(code)?.[1]);
    const group = groupNames.find((name) => name !== undefined);
    if (group === undefined) return;
    const version = packageName.split("/").at(-1)!;
    // The core group has no name, so its `apiVersion` is only `v1`.
    this.packageByApiVersion.set(group === "" ? version : `${group}/${version}`, packageName);
  }

  #addGoTypes(code: string, packageName: string): void {
    for (const [, name] of code.matchAll(GO_STRING_LIST)) {
      this.#stringLists.add(`${packageName}.${name}`);
    }
    for (const [, name, body] of code.matchAll(GO_STRUCT)) {
      this.#structs.set(`${packageName}.${name}`, parseGoStruct(body!));
    }
    for (const [, name, importName, originalName] of code.matchAll(GO_ALIAS)) {
      const importPath = maybeImportPath(code, importName!);
      if (importPath === undefined) continue;
      const original = `${shortPackageName(importPath)}.${originalName}`;
      this.#aliases.set(`${packageName}.${name}`, original);
    }
  }
}

/** `k8s.io.api.core.v1` becomes `core/v1`, and `k8s.io/apimachinery/pkg/runtime` becomes `runtime`. */
function shortPackageName(fullName: string): string {
  const endsWithVersion = /[./]v\d\w*$/.test(fullName);
  const parts = fullName.split(/[./]/);
  return parts.slice(endsWithVersion ? -2 : -1).join("/");
}

function parseProtoFields(body: string, ownPackage: string): ProtoField[] {
  return [...body.matchAll(PROTO_FIELD)].map(([, label, type, name, number]) => ({
    number: Number(number),
    name: name!,
    shape: SHAPE_BY_LABEL[label!]!,
    type: shortTypeName(type!, ownPackage),
  }));
}

/** `.k8s.io.api.core.v1.Pod` becomes `core/v1.Pod`, and so does `Pod` in that package. */
function shortTypeName(type: string, ownPackage: string): string {
  if (SCALARS.includes(type)) return type;
  const lastDot = type.lastIndexOf(".");
  if (lastDot < 0) return `${ownPackage}.${type}`;
  return `${shortPackageName(type.slice(1, lastDot))}.${type.slice(lastDot + 1)}`;
}

/** Returns the text of each handwritten Go file of a package. */
function readGoFiles(directory: string): string[] {
  return readdirSync(directory)
    .filter((file) => file.endsWith(".go") && !GO_TEST_OR_GENERATED_FILE.test(file))
    .sort()
    .map((file) => readFileSync(join(directory, file), "utf8"));
}

function parseGoStruct(body: string): GoStruct {
  const fields = new Map<number, GoField>();
  for (const [, type, jsonTag, number] of body.matchAll(GO_FIELD)) {
    const [jsonName = "", ...jsonOptions] = jsonTag!.split(",");
    fields.set(Number(number), { jsonName, jsonOptions, isPointer: type!.startsWith("*") });
  }
  return { fields, isKind: GO_TYPE_META.test(body) };
}

/** Returns the path of the package that a Go file imports under this name. */
function maybeImportPath(code: string, name: string): string | undefined {
  const importLine = new RegExp(`^\\s*(?:import )?(?:${name} "([^"]+)"|"([^"]+/${name})")$`, "m");
  const match = importLine.exec(code);
  return match?.[1] ?? match?.[2];
}
