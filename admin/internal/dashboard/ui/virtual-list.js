// A list of any length that scrolls with the page. Only the visible rows are in the DOM.

import { render, h } from "./dom.js";
import { isRestoring, remember } from "./position.js";

const overscan = 6; // extra rows above and below the viewport

/**
 * row(item, index) must return a keyed element whose height is the CSS variable --row. With wraps, it may be taller,
 * and is measured when it is drawn. keyOf(item) identifies an item across updates.
 */
class VirtualList {
  items = [];
  offsets = new Float64Array(1); // of each row from the top of the list, and of its end
  first = -1;
  last = -1;

  constructor(element, { row, keyOf, wraps = false }) {
    Object.assign(this, { element, row, keyOf, wraps });
    this.heights = remember("heights", new Map()); // by key, of the rows that have been taller than --row
    this.body = element.appendChild(document.createElement("div"));
    this.body.setAttribute("role", "presentation");
    this.onScroll = () => this.findRange() && this.render();
    this.onResize = () => this.show(this.items);
    addEventListener("scroll", this.onScroll, { passive: true });
    addEventListener("resize", this.onResize, { passive: true });
  }

  destroy() {
    removeEventListener("scroll", this.onScroll);
    removeEventListener("resize", this.onResize);
  }

  show(items) {
    this.layOut(items);
    this.findRange();
    this.render();
  }

  /** Computes the offsets. If the list begins above the viewport, it scrolls so that the visible rows stay in place. */
  layOut(items) {
    const top = this.element.getBoundingClientRect().top;
    const anchor = this.indexAt(-top);
    const [key, nextKey] = this.items.slice(anchor, anchor + 2).map(this.keyOf);
    const before = this.offsets[anchor];
    this.height = parseFloat(getComputedStyle(this.element).getPropertyValue("--row"));
    this.items = items;
    this.offsets = new Float64Array(items.length + 1);
    items.forEach((item, i) => (this.offsets[i + 1] = this.offsets[i] + (this.wraps ? this.heightOf(item) : this.height)));
    this.element.style.setProperty("height", `${this.offsets.at(-1)}px`);
    if (top >= 0 || nextKey === undefined || isRestoring()) return;
    const moved = items.findIndex((item) => this.keyOf(item) === key);
    const isAlone = moved < 0 || moved + 1 === items.length || this.keyOf(items[moved + 1]) !== nextKey; // as when its sort value changes
    if (!isAlone) scrollBy(0, this.offsets[moved] - before);
  }

  heightOf(item) {
    return this.heights.get(this.keyOf(item)) ?? this.height;
  }

  /** Returns the index of the row at a distance from the top of the list, or the number of rows. */
  indexAt(y) {
    let [low, high] = [0, this.items.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.offsets[middle + 1] <= y) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Recomputes the range of rows to draw, and reports whether it changed. */
  findRange() {
    const top = this.element.getBoundingClientRect().top;
    const first = Math.max(0, this.indexAt(-top) - overscan);
    const last = Math.min(this.items.length, this.indexAt(innerHeight - top) + 1 + overscan);
    const changed = first !== this.first || last !== this.last;
    Object.assign(this, { first, last });
    return changed;
  }

  render() {
    const visible = this.items.slice(this.first, this.last);
    render(this.body, visible.map((item, i) => this.row(item, this.first + i)));
    if (this.wraps && this.measure(visible)) this.layOut(this.items);
    this.body.style.setProperty("transform", `translateY(${this.offsets[this.first]}px)`);
  }

  /** Notes the heights of the drawn rows, and reports whether any has changed. */
  measure(visible) {
    let changed = false;
    visible.forEach((item, i) => {
      const { height } = this.body.children[i].getBoundingClientRect();
      if (Math.abs(height - this.heightOf(item)) < 0.5) return;
      this.heights.set(this.keyOf(item), height);
      changed = true;
    });
    return changed;
  }

  /** Scrolls to a row and focuses its link. */
  reveal(index) {
    if (index < 0 || index >= this.items.length) return;
    const at = this.element.getBoundingClientRect().top + this.offsets[index];
    const headerHeight = 120;
    if (at < headerHeight) scrollBy(0, at - headerHeight);
    else if (at + this.height > innerHeight) scrollBy(0, at + 2 * this.height - innerHeight);
    this.findRange();
    this.render();
    this.body.children[index - this.first]?.querySelector("a")?.focus({ preventScroll: true });
  }
}

/** Describes a list element; ref receives its VirtualList. */
export function virtualList(props, options, ref) {
  return h("div", { ...props, unmanaged: true, ref: (element) => ref(new VirtualList(element, options)) });
}
