// Refreshes the page every few seconds, but not while somebody fills in a form, selects text or points at a chart.
"use strict";

const main = document.getElementById("main");
const silent = document.getElementById("silent");

function touched(field) {
  if (field === document.activeElement) return true;
  if (field.type === "checkbox") return field.checked !== field.defaultChecked;
  return field.options ? field.selectedIndex !== Math.max([...field.options].findIndex((o) => o.defaultSelected), 0) : field.value !== field.defaultValue;
}

const busy = () =>
  document.hidden ||
  !getSelection().isCollapsed ||
  (matchMedia("(hover: hover)").matches && main.querySelector(".plot:hover")) ||
  [...main.querySelectorAll("input, select, textarea")].some(touched);

async function refresh() {
  const answer = await fetch(location.href, { signal: AbortSignal.timeout(30_000) }).catch(() => null);
  if (answer?.status === 401) return location.reload(); // to log in
  const page = answer?.ok && (await answer.text().catch(() => null));
  silent.hidden = Boolean(page);
  if (!silent.hidden || busy() || main.dataset.refresh === "0") return;
  const next = new DOMParser().parseFromString(page, "text/html").getElementById("main");
  for (const open of main.querySelectorAll("details[id]")) {
    const same = next.querySelector(`#${CSS.escape(open.id)}`);
    if (same) same.open = open.open;
  }
  const controls = "a, button, summary";
  const focused = [...main.querySelectorAll(controls)].indexOf(document.activeElement);
  main.dataset.refresh = next.dataset.refresh;
  const { scrollX, scrollY } = window;
  main.replaceChildren(...next.childNodes);
  document.dispatchEvent(new Event("refreshed"));
  scrollTo(scrollX, scrollY); // the page was shorter until its charts were drawn
  if (focused >= 0) main.querySelectorAll(controls)[focused]?.focus({ preventScroll: true });
}

async function again() {
  const seconds = Number(main.dataset.refresh);
  if (seconds === 0) return; // nothing will change any more
  if (!busy()) await refresh();
  setTimeout(again, seconds * 1000);
}

setTimeout(again, Number(main.dataset.refresh) * 1000);
document.addEventListener("visibilitychange", () => Number(main.dataset.refresh) && !busy() && refresh());
