// A grid with one dot per child, for nodes with too many children to name.

import { link } from "./routes.js";
import { statusOf } from "./health.js";

const maxHeight = 168; // px
const sizes = [14, 12, 10, 8, 7, 6, 5, 4, 3, 2]; // of a dot with its gap

/** Dots draws children on a canvas; a click leads to the child that is under the pointer. */
export class Dots {
  constructor(canvas) {
    this.canvas = canvas;
    this.children = [];
    canvas.onpointermove = (e) => {
      const c = this.childAt(e);
      canvas.title = c ? `${c.supervisor}/${c.id} ${statusOf(c).label}` : "";
    };
    canvas.onclick = (e) => {
      const c = this.childAt(e);
      if (c) location.hash = link.child(c.supervisor, c.id);
    };
  }

  /** maxCount is the size of the largest grid, so that all grids use one dot size. */
  show(children, maxCount) {
    this.children = children;
    const width = this.canvas.parentElement.clientWidth;
    const columns = (size) => Math.max(1, Math.floor(width / size));
    this.size = sizes.find((size) => Math.ceil(maxCount / columns(size)) * size <= maxHeight) ?? sizes.at(-1);
    this.columns = columns(this.size);
    const height = Math.ceil(children.length / this.columns) * this.size;
    const scale = devicePixelRatio;
    const { canvas } = this;
    if (canvas.width !== Math.round(width * scale) || canvas.height !== Math.round(height * scale)) {
      Object.assign(canvas, { width: Math.round(width * scale), height: Math.round(height * scale) });
      canvas.style.setProperty("height", `${height}px`);
    }
    const context = canvas.getContext("2d");
    context.setTransform(scale, 0, 0, scale, 0, 0);
    context.clearRect(0, 0, width, height);
    const dot = this.size > 4 ? this.size - 2 : this.size - 0.6;
    const byLevel = new Map();
    children.forEach((c, i) => {
      const { level } = statusOf(c);
      byLevel.has(level) ? byLevel.get(level).push(i) : byLevel.set(level, [i]);
    });
    for (const [level, indexes] of byLevel) {
      canvas.style.setProperty("color", `var(--${level === "ok" ? "ok-soft" : level})`);
      context.fillStyle = getComputedStyle(canvas).color; // resolves the theme
      context.beginPath();
      for (const i of indexes) context.rect((i % this.columns) * this.size, Math.floor(i / this.columns) * this.size, dot, dot);
      context.fill();
    }
  }

  childAt(e) {
    const box = this.canvas.getBoundingClientRect();
    const column = Math.floor((e.clientX - box.left) / this.size);
    return column < this.columns ? this.children[column + this.columns * Math.floor((e.clientY - box.top) / this.size)] : undefined;
  }
}
