// A list of any length in the page's own scroll: only the rows that are in sight are in the document.

import { draw, h } from "./dom.js";

const beyond = 6; // rows above and below what is in sight

/** Rows shows items, each as row(item, index) tells it, which must have the item's key. All rows have the height of the style's --row. */
class Rows {
  constructor(element, row) {
    this.element = element;
    this.row = row;
    this.items = [];
    this.first = this.last = -1;
    this.body = element.appendChild(document.createElement("div"));
    this.body.setAttribute("role", "presentation");
    this.scrolled = () => this.sight() && this.render();
    addEventListener("scroll", this.scrolled, { passive: true });
    addEventListener("resize", this.scrolled, { passive: true });
  }

  end() {
    removeEventListener("scroll", this.scrolled);
    removeEventListener("resize", this.scrolled);
  }

  show(items) {
    this.items = items;
    this.sight();
    this.render();
  }

  /** sight finds out which rows are to be seen, and reports whether they are others. */
  sight() {
    this.height = parseFloat(getComputedStyle(this.element).getPropertyValue("--row"));
    const top = this.element.getBoundingClientRect().top;
    const first = Math.max(0, Math.floor(-top / this.height) - beyond);
    const last = Math.min(this.items.length, Math.ceil((innerHeight - top) / this.height) + beyond);
    const other = first !== this.first || last !== this.last;
    Object.assign(this, { first, last: Math.max(first, last) });
    return other;
  }

  render() {
    this.element.style.setProperty("height", `${this.items.length * this.height}px`);
    this.body.style.setProperty("transform", `translateY(${this.first * this.height}px)`);
    draw(this.body, this.items.slice(this.first, this.last).map((item, i) => this.row(item, this.first + i)));
  }

  /** reveal scrolls to a row and puts the focus on what it names. */
  reveal(index) {
    if (index < 0 || index >= this.items.length) return;
    const at = this.element.getBoundingClientRect().top + index * this.height;
    const room = 120; // for what stays at the top
    if (at < room) scrollBy(0, at - room);
    else if (at + this.height > innerHeight) scrollBy(0, at + 2 * this.height - innerHeight);
    this.sight();
    this.render();
    this.body.children[index - this.first]?.querySelector("a")?.focus({ preventScroll: true });
  }
}

/** rowsIn is an element for draw whose content is Rows; made is told them. */
export function rowsIn(props, row, made) {
  return h("div", { ...props, own: true, made: (element) => made(new Rows(element, row)) });
}
