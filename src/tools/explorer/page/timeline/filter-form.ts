/**
 * The fields with which the user narrows the requests on the Timeline of `walnut open`. They apply
 * to the list and to the commands alike.
 */
import type { ActivityView, Filter } from "../../timeline/views.ts";
import { element, on } from "../dom.ts";

/** A character takes up to three bytes, and `walnut open` compares up to 512 bytes of a key. */
const PREFIX_LENGTH_MAX = 170;

export class FilterForm {
  readonly element: HTMLElement;
  readonly #onChange: (filter: Filter) => void;

  /** The fields only show it. A field cannot hold each prefix, such as one with a line feed. */
  #filter: Filter = {};

  readonly #prefixInput = element("input", {
    id: "tl-prefix",
    type: "search",
    placeholder: "Any prefix",
    "aria-label": "Prefix of the keys",
    maxlength: PREFIX_LENGTH_MAX,
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
  });
  readonly #userSelect = element("select", { id: "tl-user", "aria-label": "User", hidden: true });
  readonly #deletesCheckbox = element("input", { id: "tl-deletes", type: "checkbox" });

  constructor(onChange: (filter: Filter) => void) {
    this.#onChange = onChange;
    on(this.#prefixInput, "input", () => this.#setText("prefix", this.#prefixInput.value));
    on(this.#userSelect, "change", () => this.#setText("user", this.#userSelect.value));
    on(this.#deletesCheckbox, "change", () => {
      const { onlyDeletes: _, ...others } = this.#filter;
      onChange(this.#deletesCheckbox.checked ? { ...others, onlyDeletes: true } : others);
    });

    this.element = element(
      "div",
      { class: "tl-fields", role: "group", "aria-label": "Narrow the list and the commands" },
      this.#prefixInput,
      this.#userSelect,
      element("label", {}, this.#deletesCheckbox, " Only deletes"),
    );
  }

  /** Offers these users. A source without users gets no such field. */
  showUsers(users: ActivityView["users"]): void {
    const options = users.map(({ name, text }) => element("option", { value: name }, text));
    this.#userSelect.replaceChildren(element("option", { value: "" }, "Any user"), ...options);
    this.#userSelect.hidden = users.length === 0;
    this.show(this.#filter);
  }

  show(filter: Filter): void {
    const { prefix = "", user = "", onlyDeletes = false } = filter;
    this.#filter = filter;
    this.#prefixInput.value = prefix;
    this.#userSelect.value = user;
    this.#deletesCheckbox.checked = onlyDeletes;
  }

  #setText(field: "prefix" | "user", text: string): void {
    const { [field]: _, ...others } = this.#filter;
    this.#onChange(text === "" ? others : { ...others, [field]: text });
  }
}
