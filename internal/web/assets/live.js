// Refreshes the page every few seconds, but not while somebody fills in a form, selects text or points at a chart.
"use strict";

const main = /** @type {HTMLElement} */ (document.getElementById("main"));
const silent = /** @type {HTMLElement} */ (document.getElementById("silent"));

/** @param {Element} field */
function touched(field) {
  if (field === document.activeElement) return true;
  if (field instanceof HTMLSelectElement) return field.selectedIndex !== Math.max([...field.options].findIndex((o) => o.defaultSelected), 0);
  const input = /** @type {HTMLInputElement} */ (field);
  return input.type === "checkbox" ? input.checked !== input.defaultChecked : input.value !== input.defaultValue;
}

const controls = () => /** @type {HTMLElement[]} */ ([...main.querySelectorAll("a, button, summary")]);

const busy = () =>
  document.hidden ||
  getSelection()?.isCollapsed === false ||
  (matchMedia("(hover: hover)").matches && main.querySelector(".plot:hover")) ||
  [...main.querySelectorAll("input, select, textarea")].some(touched);

async function refresh() {
  const answer = await fetch(location.href, { signal: AbortSignal.timeout(30_000) }).catch(() => null);
  if (answer?.status === 401) return location.reload(); // to log in
  // A refusal is an answer too, as when the table is gone. A proxy's own error page has no such element.
  const page = answer && answer.status < 500 ? await answer.text().catch(() => "") : "";
  const next = new DOMParser().parseFromString(page, "text/html").getElementById("main");
  silent.hidden = Boolean(next);
  if (!next || busy() || main.dataset.refresh === "0") return;
  for (const details of main.querySelectorAll("details[id]")) {
    next.querySelector(`#${CSS.escape(details.id)}`)?.toggleAttribute("open", details.hasAttribute("open"));
  }
  const focused = controls().findIndex((control) => control === document.activeElement);
  main.dataset.refresh = next.dataset.refresh;
  const { scrollX, scrollY } = window;
  main.replaceChildren(...next.childNodes);
  document.dispatchEvent(new Event("refreshed"));
  scrollTo(scrollX, scrollY); // the page was shorter until its charts were drawn
  controls()[focused]?.focus({ preventScroll: true });
}

async function again() {
  const seconds = Number(main.dataset.refresh);
  if (seconds === 0) return; // nothing will change any more
  if (!busy()) await refresh();
  setTimeout(again, seconds * 1000);
}

setTimeout(again, Number(main.dataset.refresh) * 1000);
// After Back, a preview from the browser's memory would not know that its rule was saved.
addEventListener("pageshow", (event) => event.persisted && main.querySelector(".preview") && location.reload());
document.addEventListener("visibilitychange", () => Number(main.dataset.refresh) && !busy() && refresh());
