// Draws the charts that the page describes in data-chart (see chart.go), with uPlot.
"use strict";

/**
 * @typedef {{x: number, y: number, at: string, value: string}} Point
 * @typedef {{label: string, points: Point[], dots?: boolean, color?: string}} Series
 * @typedef {{x: number, text: string, failed: boolean, label?: string}} Mark
 * @typedef {{x: string, y: string, from: number, to: number, steps: boolean, series: Series[], targets: number[], marks: Mark[],
 *   bars?: number, height: number, above?: boolean}} Chart
 * @typedef {(u: Plot, min: number, max: number) => number[]} Extent
 * @typedef {{label: (n: number) => string, incrs?: number[], range: (chart: Chart) => Extent}} Unit
 */

const HEIGHT = 190;
const TIME_AXIS = 38; // its part of that height
const FONT = "11px system-ui, sans-serif";
const NEAR = 8; // pixels within which the pointer is on a job's mark

/** @param {string} name */
const color = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
/** @param {Series} series @param {number} i */
const colorOf = (series, i) => color(series.color ?? `series-${i % 4}`);
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });
const WHOLE = Array.from({ length: 19 }, (_, e) => [1, 2, 5].map((n) => n * 10 ** e)).flat();

/** @param {number} n */
function bytes(n) {
  const unit = Math.max(0, Math.floor(Math.log10(n || 1) / 3));
  return `${Number((n / 1000 ** unit).toPrecision(4))} ${["B", "kB", "MB", "GB", "TB", "PB", "EB"][unit]}`;
}

/** @type {(least: number) => Extent} */
const fromZero = (least) => (_, min, max) => [0, Math.max(max * 1.15, least)];

// stacked returns the points of all series, each on top of those before it with the same x.
/** @param {Chart} chart */
function stacked(chart) {
  /** @type {Map<number, number>} */
  const tops = new Map();
  return chart.series.flatMap((s, i) =>
    s.points.map(({ x, y }) => {
      const bottom = tops.get(x) ?? 0;
      tops.set(x, bottom + y);
      return { x, bottom, top: bottom + y, fill: colorOf(s, i) };
    }),
  );
}

// What an axis shows, by its unit.
/** @type {Record<string, Unit>} */
const units = {
  rows: { label: compact.format, incrs: WHOLE, range: () => fromZero(10) },
  calls: { label: compact.format, incrs: WHOLE, range: (chart) => () => [0, Math.max(...stacked(chart).map((bar) => bar.top), 2)] },
  bytes: { label: bytes, incrs: WHOLE, range: () => fromZero(10) },
  ms: { label: (ms) => `${compact.format(ms)} ms`, range: () => fromZero(0.1) },
  recall: {
    label: (r) => (r > 1 ? "" : r.toFixed(2)),
    incrs: [0.01, 0.02, 0.05, 0.1, 0.2, 0.5],
    range: (chart) => (_, min) => {
      const low = Math.max(0, Math.floor((Math.min(min, ...chart.targets) - 0.02) * 20) / 20);
      return [low, 1 + (1 - low) * 0.1];
    },
  },
};

// Ticks of time are in UTC, as all times of the pages. Each row is the least step in seconds, and its format.
const TICKS = [
  [86400, "{MMM} {D}", null, null, null, null, null, null, 1],
  [60, "{HH}:{mm}", "\n{MMM} {D}", null, "\n{MMM} {D}", null, null, null, 1],
  [0.001, "{HH}:{mm}:{ss}", "\n{MMM} {D}", null, "\n{MMM} {D}", null, null, null, 1],
];

/** @param {Unit | undefined} unit @param {object} more */
function axis(unit, more) {
  const line = { stroke: color("line"), width: 1 };
  /** @type {((u: Plot, ticks: number[]) => string[]) | typeof TICKS} */
  const values = unit ? (_, ticks) => ticks.map((t) => unit.label(t)) : TICKS;
  return { stroke: color("soft"), font: FONT, grid: line, ticks: { show: false }, values, ...(unit?.incrs && { incrs: unit.incrs }), ...more };
}

// drawBars gives each count at least a pixel, so that a few scans show among many indexed calls.
/** @param {Plot} u @param {Chart} chart */
function drawBars(u, chart) {
  if (!chart.bars) return;
  const px = uPlot.pxRatio;
  u.ctx.save();
  for (const bar of stacked(chart)) {
    const left = Math.round(u.valToPos(bar.x - chart.bars / 2, "x", true));
    const width = Math.round(u.valToPos(bar.x + chart.bars / 2, "x", true)) - left;
    const top = Math.round(u.valToPos(bar.top, "y", true));
    const bottom = Math.round(u.valToPos(bar.bottom, "y", true));
    u.ctx.fillStyle = bar.fill;
    u.ctx.fillRect(left, bottom, Math.max(width - px, px), -Math.max(bottom - top, px));
  }
  u.ctx.restore();
}

// drawLabels writes each label beside its mark, unless it would cover another one.
/** @param {Plot} u @param {Chart} chart */
function drawLabels(u, chart) {
  const { ctx, bbox } = u;
  const px = uPlot.pxRatio;
  ctx.save();
  ctx.font = FONT.replace(/\d+/, (size) => String(Number(size) * px));
  ctx.fillStyle = color("text");
  ctx.textAlign = "left";
  ctx.textBaseline = "bottom";
  let free = 0;
  for (const { x, label } of chart.marks) {
    if (!label) continue;
    const { width } = ctx.measureText(label);
    const left = Math.min(u.valToPos(x, "x", true) - 4 * px, ctx.canvas.width - width);
    if (left < free) continue;
    ctx.fillText(label, left, bbox.top - 8 * px);
    free = left + width + NEAR * px;
  }
  ctx.restore();
}

// annotate draws the targets and the marks of jobs. Failed jobs come last, so that none is hidden.
/** @param {Plot} u @param {Chart} chart */
function annotate(u, chart) {
  const { ctx, bbox } = u;
  const px = uPlot.pxRatio;
  /** @type {(x0: number, y0: number, x1: number, y1: number) => void} */
  const dashed = (x0, y0, x1, y1) => {
    ctx.beginPath();
    ctx.moveTo(x0, y0);
    ctx.lineTo(x1, y1);
    ctx.stroke();
  };
  ctx.save();
  ctx.lineWidth = px;
  ctx.strokeStyle = color("soft");
  ctx.setLineDash([5 * px, 4 * px]);
  for (const y of chart.targets.map((t) => u.valToPos(t, "y", true))) dashed(bbox.left, y, bbox.left + bbox.width, y);
  ctx.setLineDash([px, 3 * px]);
  for (const mark of chart.marks.toSorted((a, b) => Number(a.failed) - Number(b.failed))) {
    const x = u.valToPos(mark.x, "x", true);
    ctx.strokeStyle = ctx.fillStyle = color(mark.failed ? "bad" : "edge");
    if (mark.failed || chart.marks.length * NEAR * 2 * px < bbox.width) dashed(x, bbox.top, x, bbox.top + bbox.height);
    ctx.fill(new Path2D(`M${x - 4 * px} ${bbox.top - 7 * px}h${8 * px}l${-4 * px} ${7 * px}z`));
  }
  ctx.restore();
}

// explain says what is under the pointer.
/** @param {Plot} u @param {Chart} chart @param {HTMLElement} tip */
function explain(u, chart, tip) {
  const { left } = u.cursor;
  tip.hidden = !(left >= 0);
  if (tip.hidden) return;
  /** @param {Point | Mark} p */
  const away = (p) => Math.abs(u.valToPos(p.x, "x") - left);
  const nearest = chart.series.flatMap((s) => s.points).reduce((a, b) => (away(b) < away(a) ? b : a));
  const values = chart.series.flatMap((s) => s.points.filter((p) => p.x === nearest.x).slice(-1).map((p) => `${s.label}: ${p.value}`));
  const jobs = chart.marks.filter((m) => away(m) <= NEAR).slice(-4);
  tip.textContent = [nearest.at, ...values, ...jobs.map((m) => m.text)].join("\n");
  tip.style.left = `${Math.max(0, Math.min(u.over.offsetLeft + left - tip.offsetWidth / 2, u.width - tip.offsetWidth))}px`;
}

/** @param {HTMLElement} place */
function draw(place) {
  /** @type {Chart} */
  const chart = { targets: [], marks: [], height: HEIGHT - TIME_AXIS, ...JSON.parse(place.dataset.chart ?? "") };
  const [x, y] = [units[chart.x], units[chart.y]];
  const tip = Object.assign(document.createElement("div"), { className: "tip", hidden: true });
  place.replaceChildren(tip);
  const series = chart.series.map((s, i) => {
    const stroke = colorOf(s, i);
    if (chart.bars) return { stroke, width: 0, points: { show: false } };
    return {
      stroke,
      width: s.dots ? 0 : 2,
      spanGaps: true,
      points: { show: !chart.steps || s.points.length === 1, size: 7, width: 1, fill: stroke },
      ...(chart.steps && { paths: uPlot.paths.stepped({ align: 1 }), fill: `${stroke}1f` }),
    };
  });
  /** @type {PlotOptions} */
  const options = {
    width: place.clientWidth,
    height: chart.height + (chart.above ? 6 : TIME_AXIS),
    padding: [chart.marks.some((m) => m.label) ? 22 : 10, 22, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, ...(chart.bars && { points: { show: false } }) },
    tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC"),
    scales: { x: x ? { time: false, range: x.range(chart) } : { range: [chart.from, chart.to] }, y: { range: y.range(chart) } },
    axes: [
      axis(x, { size: x ? 24 : TIME_AXIS, space: 70, ...(chart.above && { size: 6, values: () => [] }) }),
      axis(y, { size: chart.y === "bytes" ? 60 : 44, space: chart.bars ? 20 : 28 }),
    ],
    series: [{}, ...series],
    hooks: { draw: [drawBars, annotate, drawLabels].map((step) => (u) => step(u, chart)), setCursor: [(u) => explain(u, chart, tip)] },
  };
  return new uPlot(options, uPlot.join(chart.series.map((s) => [s.points.map((p) => p.x), s.points.map((p) => p.y)])), place);
}

/** @type {Map<Element, Plot>} */
const drawn = new Map();
const sizes = new ResizeObserver((changes) => {
  for (const { target } of changes) {
    const u = drawn.get(target);
    u?.setSize({ width: target.clientWidth, height: u.height });
  }
});

function drawAll() {
  sizes.disconnect();
  drawn.forEach((u) => u.destroy());
  drawn.clear();
  for (const place of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("[data-chart]"))) {
    drawn.set(place, draw(place));
    sizes.observe(place);
  }
}

drawAll();
document.addEventListener("refreshed", drawAll);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawAll);
