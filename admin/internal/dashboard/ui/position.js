// Keeps the page still: Back returns to the same place, and updates do not move what the user reads or points at.

const maxVisits = 100;
const restoreTime = 3000; // ms for which a page may still grow to its earlier height

const visits = new Map(); // by history entry, what its view has remembered
let visit = new Map();
let restoring; // {top, until} while the page is too short for its earlier position
let isTouch = false; // an element stays hovered after a tap

history.scrollRestoration = "manual"; // the browser would restore the position before the view exists

addEventListener("pointerover", (e) => (isTouch = e.pointerType === "touch"), { passive: true });
for (const type of ["wheel", "touchstart", "keydown", "pointerdown"]) addEventListener(type, () => (restoring = undefined), { passive: true });

/** Notes the position of the view that ends, and continues with the memory of the current history entry. */
export function beginVisit() {
  visit.set("top", restoring?.top ?? scrollY);
  if (!history.state?.entry) history.replaceState({ entry: crypto.getRandomValues(new Uint32Array(2)).join() }, "");
  const { entry } = history.state;
  visit = visits.get(entry) ?? new Map();
  visits.delete(entry);
  visits.set(entry, visit);
  if (visits.size > maxVisits) visits.delete(visits.keys().next().value);
  restoring = { top: visit.get("top") ?? 0, until: Date.now() + restoreTime };
}

/** Returns the object that the view got under this name when it was last shown at this history entry, or else initial. */
export function remember(name, initial) {
  if (!visit.has(name)) visit.set(name, initial);
  return visit.get(name);
}

/** Reports whether the page is returning to a position below its top. */
export const isRestoring = () => restoring?.top > 0;

export const isHovered = (element) => !isTouch && element.matches(":hover");

/** Calls draw. It then scrolls to the remembered position, or so that the button under the pointer stays there. */
export function keepingPosition(draw) {
  const button = !isTouch && document.querySelector("main :is(button, .button):hover");
  const before = button && button.getBoundingClientRect().top;
  draw();
  if (restoring) {
    scrollTo(0, restoring.top);
    if (Math.abs(scrollY - restoring.top) < 1 || Date.now() > restoring.until) restoring = undefined;
  } else if (button && button.isConnected) {
    scrollBy(0, button.getBoundingClientRect().top - before);
  }
}
