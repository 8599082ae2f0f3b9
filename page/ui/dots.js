// Many children of one node in a small picture: a dot each, in the order in which they were started.

import { link } from "./routes.js";
import { statusOf } from "./format.js";

const tallest = 168; // px
const sizes = [14, 12, 10, 8, 7, 6, 5, 4, 3, 2]; // of a dot with its gap

/** Dots draws children on a canvas; a click leads to the child that is under the pointer. */
export class Dots {
  constructor(canvas) {
    this.canvas = canvas;
    this.children = [];
    canvas.onpointermove = (e) => {
      const c = this.under(e);
      canvas.title = c ? `${c.supervisor}/${c.id} ${statusOf(c).says}` : "";
    };
    canvas.onclick = (e) => {
      const c = this.under(e);
      if (c) location.hash = link.child(c.supervisor, c.id);
    };
  }

  /** show draws them; most is how many the fullest picture has, so that a dot is the same everywhere. */
  show(children, most) {
    this.children = children;
    const width = this.canvas.parentElement.clientWidth;
    const columns = (size) => Math.max(1, Math.floor(width / size));
    this.size = sizes.find((size) => Math.ceil(most / columns(size)) * size <= tallest) ?? sizes.at(-1);
    this.columns = columns(this.size);
    const height = Math.ceil(children.length / this.columns) * this.size;
    const scale = devicePixelRatio;
    const { canvas } = this;
    if (canvas.width !== Math.round(width * scale) || canvas.height !== Math.round(height * scale)) {
      Object.assign(canvas, { width: Math.round(width * scale), height: Math.round(height * scale) });
      canvas.style.setProperty("height", `${height}px`);
    }
    const pen = canvas.getContext("2d");
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.clearRect(0, 0, width, height);
    const dot = this.size > 4 ? this.size - 2 : this.size - 0.6;
    const byMood = new Map();
    children.forEach((c, i) => {
      const { mood } = statusOf(c);
      byMood.has(mood) ? byMood.get(mood).push(i) : byMood.set(mood, [i]);
    });
    for (const [mood, places] of byMood) {
      canvas.style.setProperty("color", `var(--${mood === "well" ? "calm" : mood})`);
      pen.fillStyle = getComputedStyle(canvas).color; // of the theme that is shown
      pen.beginPath();
      for (const i of places) pen.rect((i % this.columns) * this.size, Math.floor(i / this.columns) * this.size, dot, dot);
      pen.fill();
    }
  }

  under(e) {
    const box = this.canvas.getBoundingClientRect();
    const column = Math.floor((e.clientX - box.left) / this.size);
    return column < this.columns ? this.children[column + this.columns * Math.floor((e.clientY - box.top) / this.size)] : undefined;
  }
}
