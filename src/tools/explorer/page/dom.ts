/**
 * Helpers that build the DOM elements of the web page of `walnut open`. Keys and values may contain
 * anything, so data only ever becomes a text node or the value of an attribute. It is never parsed
 * as HTML.
 */
import { messageOf } from "./format.ts";

/** The child of an element. Undefined is left out, so that a caller can pass an optional part. */
export type Child = Node | string | undefined;

/** An element, or undefined for a part of a view that is not shown. */
export type MaybeElement = HTMLElement | undefined;

/** `true` sets an attribute without a value. `false` and undefined leave the attribute out. */
type Attributes = Readonly<Record<string, string | number | boolean | undefined>>;

/** Creates an element with attributes and children. */
export function element<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes,
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const created = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === false) continue;
    created.setAttribute(name, value === true ? "" : String(value));
  }
  created.append(...children.filter((child) => child !== undefined));
  return created;
}

/** Creates the heading of a view. A script can give it the focus, but the Tab key skips it. */
export function viewTitle(
  className: string | undefined,
  ...children: readonly Child[]
): HTMLElement {
  return element("h1", { tabindex: "-1", class: className }, ...children);
}

/** Creates the paragraph below a view's title, which sums the view up. */
export function leadParagraph(...children: readonly Child[]): HTMLElement {
  return element("p", { class: "lead" }, ...children);
}

/** Creates a paragraph in the muted style of side remarks. */
export function noteParagraph(...children: readonly Child[]): HTMLElement {
  return element("p", { class: "note" }, ...children);
}

/** Creates a side remark inside a line. */
export function noteSpan(...children: readonly Child[]): HTMLElement {
  return element("span", { class: "note" }, ...children);
}

/** Creates a paragraph with the message of an error. */
export function errorParagraph(error: unknown): HTMLElement {
  return element("p", { class: "error" }, messageOf(error));
}

export function link(href: string, ...children: readonly Child[]): HTMLElement {
  return element("a", { href }, ...children);
}

/** Creates a button that does not submit a form. */
export function button(label: string, onClick: () => void, className?: string): HTMLElement {
  return on(element("button", { type: "button", class: className }, label), "click", onClick);
}

/** Converts a sentence of a command's output. The parts in backticks become `code` elements. */
export function prose(text: string): Child[] {
  return text.split("`").map((part, i) => (i % 2 === 1 ? element("code", {}, part) : part));
}

/** Adds a listener to an element, and returns the element. */
export function on<Target extends HTMLElement>(
  target: Target,
  event: string,
  listener: (event: Event) => void,
): Target {
  target.addEventListener(event, listener);
  return target;
}

/** Returns an element of `index.html`. */
export function byId(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`index.html has no #${id}`);
  return found;
}

/**
 * Sets CSS properties of an element, and returns the element. Passing a `style` attribute to
 * `element` would not work, because the page's content security policy forbids it.
 */
export function setStyle(
  target: HTMLElement,
  style: Readonly<Record<string, string>>,
): HTMLElement {
  for (const [name, value] of Object.entries(style)) target.style.setProperty(name, value);
  return target;
}
