// A list of any length that scrolls with the page. Only the visible rows are in the DOM.

import { render, h } from "./dom.js";

const overscan = 6; // extra rows above and below the viewport

/** row(item, index) must return a keyed element whose height is the CSS variable --row. */
class VirtualList {
  constructor(element, row) {
    this.element = element;
    this.row = row;
    this.items = [];
    this.first = this.last = -1;
    this.body = element.appendChild(document.createElement("div"));
    this.body.setAttribute("role", "presentation");
    this.onScroll = () => this.measure() && this.render();
    addEventListener("scroll", this.onScroll, { passive: true });
    addEventListener("resize", this.onScroll, { passive: true });
  }

  destroy() {
    removeEventListener("scroll", this.onScroll);
    removeEventListener("resize", this.onScroll);
  }

  show(items) {
    this.items = items;
    this.measure();
    this.render();
  }

  /** Recomputes the visible range and reports whether it changed. */
  measure() {
    this.height = parseFloat(getComputedStyle(this.element).getPropertyValue("--row"));
    const top = this.element.getBoundingClientRect().top;
    const first = Math.max(0, Math.floor(-top / this.height) - overscan);
    const last = Math.min(this.items.length, Math.ceil((innerHeight - top) / this.height) + overscan);
    const changed = first !== this.first || last !== this.last;
    Object.assign(this, { first, last: Math.max(first, last) });
    return changed;
  }

  render() {
    this.element.style.setProperty("height", `${this.items.length * this.height}px`);
    this.body.style.setProperty("transform", `translateY(${this.first * this.height}px)`);
    render(this.body, this.items.slice(this.first, this.last).map((item, i) => this.row(item, this.first + i)));
  }

  /** Scrolls to a row and focuses its link. */
  reveal(index) {
    if (index < 0 || index >= this.items.length) return;
    const at = this.element.getBoundingClientRect().top + index * this.height;
    const headerHeight = 120;
    if (at < headerHeight) scrollBy(0, at - headerHeight);
    else if (at + this.height > innerHeight) scrollBy(0, at + 2 * this.height - innerHeight);
    this.measure();
    this.render();
    this.body.children[index - this.first]?.querySelector("a")?.focus({ preventScroll: true });
  }
}

/** Describes a list element; ref receives its VirtualList. */
export function virtualList(props, row, ref) {
  return h("div", { ...props, unmanaged: true, ref: (element) => ref(new VirtualList(element, row)) });
}
