// Lists the page's accessibility faults. Names are checked through Chromium's accessibility tree.
(() => {
  const faults = [];
  const say = (what, e) => faults.push(`${what}: <${e.tagName.toLowerCase()} class="${e.getAttribute("class") ?? ""}"> ${e.textContent.trim().slice(0, 60)}`);

  const pen = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
  const rgba = (colour) => {
    pen.clearRect(0, 0, 1, 1);
    pen.fillStyle = colour;
    pen.fillRect(0, 0, 1, 1);
    const [r, g, b, a] = pen.getImageData(0, 0, 1, 1).data;
    return [r, g, b, a / 255];
  };
  const over = (top, below) => [0, 1, 2].map((i) => top[i] * top[3] + below[i] * (1 - top[3])).concat(1);
  const light = (c) => c.slice(0, 3).map((v) => v / 255).map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)).reduce((sum, v, i) => sum + v * [0.2126, 0.7152, 0.0722][i], 0);
  const contrast = (a, b) => (Math.max(light(a), light(b)) + 0.05) / (Math.min(light(a), light(b)) + 0.05);

  // An element's possible background colors: the nearest background, and any images in between.
  const grounds = (e) => {
    const layers = [];
    for (; e; e = e.parentElement) {
      const style = getComputedStyle(e);
      layers.push([rgba(style.backgroundColor), ...(style.backgroundImage.match(/(?:rgba?|color)\([^)]*\)/g) ?? []).map(rgba)]);
      if (rgba(style.backgroundColor)[3] === 1) break;
    }
    return layers.reduceRight((below, tops) => below.flatMap((b) => tops.map((t) => over(t, b))), [[255, 255, 255, 1]]);
  };

  const walker = document.createTreeWalker(document.querySelector("dialog[open]") ?? document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const e = walker.currentNode.parentElement;
    if (!walker.currentNode.data.trim() || !e.checkVisibility({ checkOpacity: true, checkVisibilityCSS: true }) || e.closest(".sr-only, :disabled, noscript")) continue;
    const style = getComputedStyle(e);
    const size = parseFloat(style.fontSize);
    const least = size >= 24 || (size >= 18.66 && style.fontWeight >= 700) ? 3 : 4.5;
    const worst = Math.min(...grounds(e).map((g) => contrast(over(rgba(style.color), g), g)));
    if (worst < least) say(`contrast ${worst.toFixed(2)}, less than ${least}`, e);
    if (size < 12) say(`letters of ${size} px`, e);
    if (innerWidth > 1000 || e.closest("pre, .log, textarea, del, ins")) continue; // wide screens keep their table columns
    // Prose may break at a hyphen. A name or a number may break only if it is long.
    for (const { 0: word, index } of walker.currentNode.data.matchAll(e.closest(".name, .chip, .of, h1, h3") ? /[^ \n]+/g : /[^ \n-]+/g)) {
      const range = new Range();
      range.setStart(walker.currentNode, index);
      range.setEnd(walker.currentNode, index + word.length);
      const parts = [...range.getClientRects()].filter((r) => r.width > 0);
      if (parts.some((r) => r.top !== parts[0].top) && parts.reduce((sum, r) => sum + r.width, 0) < innerWidth / 2) say(`${word} is broken across lines`, e);
    }
  }

  const ids = [...document.querySelectorAll("[id]")].map((e) => e.id);
  for (const id of new Set(ids.filter((id, i) => ids.indexOf(id) !== i))) faults.push(`two elements have the id ${id}`);
  for (const e of document.querySelectorAll("[aria-labelledby], [aria-controls], [for]")) {
    for (const name of ["aria-labelledby", "aria-controls", "for"]) {
      if (e.hasAttribute(name) && e.checkVisibility() && !document.getElementById(e.getAttribute(name))) say(`${name} names nothing`, e);
    }
  }
  const heads = [...document.querySelectorAll("main :is(h1, h2, h3, h4, h5, h6)")].filter((e) => e.checkVisibility()).map((e) => Number(e.tagName[1]));
  if (heads[0] !== 1 || heads.filter((n) => n === 1).length !== 1) faults.push(`the headings begin with ${heads}, not with one h1`);
  heads.forEach((n, i) => i > 0 && n > heads[i - 1] + 1 && faults.push(`heading ${n} follows ${heads[i - 1]}`));
  for (const e of document.querySelectorAll("[role=row]")) if (!e.closest("[role=rowgroup]")) say("a row outside of a group", e);
  for (const e of document.querySelectorAll("li")) if (!e.closest("ul, ol, [role=list], [role=listbox]")) say("an item outside of a list", e);
  if (document.documentElement.scrollWidth > innerWidth) faults.push(`the page is ${document.documentElement.scrollWidth} px wide, the window ${innerWidth}`);
  for (const e of document.querySelectorAll("button, a, input, select")) {
    const box = e.getBoundingClientRect();
    const least = e.matches("input:not([type=checkbox]), select") ? 28 : 12;
    if (e.checkVisibility() && !e.matches(".skip, [type=file]") && box.width > 0 && Math.min(box.width, box.height) < least) say(`too small to press, ${Math.round(box.width)} by ${Math.round(box.height)} px`, e);
  }
  return faults;
})()
