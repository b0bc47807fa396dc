/**
 * What the router passes to the code of a view, which is one screen of the web page of `walnut
 * open`.
 */
import type { MaybeElement } from "./dom.ts";

export interface ViewContext {
  /** The parameters in the address of the view. */
  readonly parameters: URLSearchParams;
  /** Aborted when the user leaves the view. */
  readonly signal: AbortSignal;
  /** Makes these elements the content of the page. It also moves the focus, and scrolls to the top. */
  readonly replaceContent: (elements: readonly MaybeElement[]) => void;
}
