import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

const SCRIPT = join(import.meta.dirname, "../../../scripts/generate/kubernetes.ts");

const META = {
  "k8s.io/apimachinery/pkg/apis/meta/v1/generated.proto":
    "package k8s.io.apimachinery.pkg.apis.meta.v1;\nmessage ObjectMeta {\n  optional string name = 1;\n}\n",
  "k8s.io/apimachinery/pkg/apis/meta/v1/types.go":
    'type ObjectMeta struct {\n\tName string `json:"name,omitempty" protobuf:"bytes,1,opt,name=name"`\n}\n',
};

/** A package with one kind that has these fields besides its metadata. */
const shop = (fields: string, tags: string): Record<string, string> => ({
  ...META,
  "k8s.io/api/shop/v1/generated.proto": `package k8s.io.api.shop.v1;
// A comment with optional string wrong = 9;
message Order {
  optional .k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta metadata = 1;
${fields}}
`,
  "k8s.io/api/shop/v1/types.go": `// +groupName=shop.example
type Order struct {
	metav1.TypeMeta \`json:",inline"\`
	metav1.ObjectMeta \`json:"metadata,omitempty" protobuf:"bytes,1,opt,name=metadata"\`
${tags}}
`,
});

test("the script reads numbers, types and JSON names, and keeps fields that a newer version has removed", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "walnut-kubernetes-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const out = join(directory, "schema.ts");
  const generate = (version: string, files: Record<string, string>): string => {
    for (const [name, text] of Object.entries(files)) {
      const path = join(directory, version, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
    execFileSync(process.execPath, [SCRIPT, join(directory, version), out]);
    return readFileSync(out, "utf8");
  };
  const old = generate(
    "1",
    shop(
      "  optional int32 amount = 2;\n  repeated string notes = 3;\n",
      '\tAmount *int32 `json:"amount,omitempty" protobuf:"varint,2,opt,name=amount"`\n' +
        '\tNotes []string `json:"remarks" protobuf:"bytes,3,rep,name=notes"`\n',
    ),
  );
  assert.match(old, /^ {2}"shop\.example\/v1": "shop\/v1",$/m);
  assert.match(
    old,
    /^Order 1metadata!:meta\/v1\.ObjectMeta 2amount\*:int32 3remarks!:\[\]string`,$/m,
  );
  const upgraded = generate(
    "2",
    shop(
      "  map<string, bytes> parts = 4;\n",
      '\tParts map[string][]byte `json:"parts,omitempty" protobuf:"bytes,4,rep,name=parts"`\n',
    ),
  );
  assert.match(
    upgraded,
    /^Order 1metadata!:meta\/v1\.ObjectMeta 4parts:\{\}bytes 2amount\*:int32 3remarks\*:\[\]string`,$/m,
  );
});
