/** A module means the same after `scripts/bundle/plain-members.mjs`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runInThisContext } from "node:vm";
import { PROJECT } from "../support/binaries.js";

const { withPlainMembers } = (await import(join(PROJECT, "scripts/bundle/plain-members.mjs"))) as {
  withPlainMembers: (code: string) => string;
};

const PROGRAMS = {
  "a base and a derived class with the same names": `
    class Base { #n = 1; #get() { return this.#n; } base() { return this.#get(); } }
    class Derived extends Base { #n = 2; #get() { return -this.#n; } both() { return [this.base(), this.#get()]; } }
    new Derived().both();`,
  "an inner class that uses the members of the outer one": `
    class Outer { #a = 1; #b = 2; read() { return new (class extends Object { #b = 3; of(o) { return [o.#a, this.#b]; } })().of(this); } }
    new Outer().read();`,
  "fields that the constructor assigns, after text beyond ASCII": `// µs 🌰
    class A { #given;
      #unset; static #count = 0;
      constructor(given) { this.#given = given; A.#count++; } all() { return [this.#given, this.#unset, A.#count]; } }
    new A(5).all();`,
};

for (const [title, program] of Object.entries(PROGRAMS))
  test(`the result and the lines stay the same for ${title}`, () => {
    const plain = withPlainMembers(program);
    assert.doesNotMatch(plain, /#/);
    assert.equal(plain.split("\n").length, program.split("\n").length);
    assert.deepEqual(runInThisContext(`{${plain}}`), runInThisContext(`{${program}}`));
  });

test("a check for a private member fails the build", () => {
  assert.throws(() => withPlainMembers("class A { #a; has(o) { return #a in o; } }"), /cannot be made plain/);
});
