// A line chart over time, drawn in SVG.

import { h, patch } from "../core/dom.js";
import { timeOfDay } from "../core/format.js";

/**
 * @typedef {object} Series
 * @property {string} name
 * @property {(sample: any) => number | undefined} value
 */

// The plot is stretched to its box, so these are only the units of its coordinates.
const WIDTH = 1000;
const HEIGHT = 100;
const MIN_SPAN_MS = 60_000;
// Samples further apart are not joined, because nothing is known about the time between them.
export const MAX_GAP_MS = 15_000;
const COLOURS = 6;
// More overlapping areas than this blend into grey.
const MAX_FILLED_SERIES = 2;

/** Rounds up to a top for the axis whose half is a round number too. */
function axisTop(maximum, base) {
  const unit = base ** Math.max(Math.floor(Math.log(maximum) / Math.log(base)), 0);
  const magnitude = 10 ** Math.floor(Math.log10(maximum / unit));
  const step = [1, 2, 3, 4, 6, 8, 10].find((each) => each * magnitude * unit >= maximum) ?? 10;
  return Math.min(step * magnitude, base) * unit;
}

/** Splits a series into runs of [x, y] without gaps. */
function runsOf(samples, series, x, y) {
  const runs = [];
  let previous = -Infinity;
  for (const sample of samples) {
    const value = series.value(sample);
    if (value === undefined) continue;
    if (sample.time_ms - previous > MAX_GAP_MS) runs.push([]);
    runs.at(-1).push([x(sample.time_ms).toFixed(1), y(value).toFixed(1)]);
    previous = sample.time_ms;
  }
  return runs;
}

function seriesPaths(runs, index, isFilled) {
  // The segment of length zero makes a run of one sample visible, as a dot.
  const line = (run) => `M${run.join("L")}h0`;
  const area = (run) => `${line(run)}V${HEIGHT}H${run[0][0]}z`;
  const colour = `series-${index % COLOURS}`;
  return [
    isFilled && h("path.area", { class: colour, d: runs.map(area).join("") }),
    h("path.line", { class: colour, d: runs.map(line).join("") }),
  ];
}

/** A card whose legend shows the latest values, or those under the pointer. */
export class Chart {
  element = h("section.card.chart");
  #options;
  #samples = [];
  #series = [];
  /** @type {number | undefined} The pointer's position, as a fraction of the width. */
  #pointer;

  /**
   * @param {object} options
   * @param {string} options.title
   * @param {(value?: number) => string} options.format
   * @param {number} options.minimumTop Keeps the noise of an idle cluster from filling the chart.
   * @param {number} [options.base] The factor between units: 1024 for bytes.
   */
  constructor(options) {
    this.#options = options;
  }

  /**
   * @param {{time_ms: number}[]} samples At least one, oldest first.
   * @param {Series[]} series
   */
  update(samples, series) {
    this.#samples = samples;
    this.#series = series;
    this.#draw();
  }

  #point(event) {
    const box = event.currentTarget.getBoundingClientRect();
    const isInside = event.type === "pointermove";
    this.#pointer = isInside ? (event.clientX - box.left) / box.width : undefined;
    this.#draw();
  }

  #draw() {
    const { title, format, minimumTop, base = 1000 } = this.#options;
    const [samples, series] = [this.#samples, this.#series];
    const end = samples.at(-1).time_ms;
    const start = Math.min(samples[0].time_ms, end - MIN_SPAN_MS);
    const peak = Math.max(0, ...series.flatMap(({ value }) => samples.map((s) => value(s) ?? 0)));
    const top = axisTop(Math.max(peak, minimumTop), base);
    const x = (time) => ((time - start) / (end - start)) * WIDTH;
    const y = (value) => HEIGHT - (value / top) * HEIGHT;
    const distance = (sample) => Math.abs(x(sample.time_ms) - (this.#pointer ?? 1) * WIDTH);
    const shown = samples.reduce((best, each) => (distance(each) < distance(best) ? each : best));
    const isFilled = series.length <= MAX_FILLED_SERIES;
    const isPointing = this.#pointer !== undefined;

    const plot = h("svg.plot",
      {
        viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
        preserveAspectRatio: "none",
        role: "img",
        "aria-label": `${title} since ${timeOfDay(start)}, with a peak of ${format(peak)}`,
        onpointermove: (event) => this.#point(event),
        onpointerleave: (event) => this.#point(event),
      },
      [0, HEIGHT / 2, HEIGHT].map((y) => h("line.grid", { x2: WIDTH, y1: y, y2: y })),
      series.map((each, index) => seriesPaths(runsOf(samples, each, x, y), index, isFilled)),
      isPointing && h("line.cursor", { x1: x(shown.time_ms), x2: x(shown.time_ms), y2: HEIGHT }));

    patch(this.element,
      h("div.chart-title", h("h2", title), isPointing && h("span.muted", timeOfDay(shown.time_ms))),
      h("ul.legend", series.map(({ name, value }, index) =>
        h("li", { class: `series-${index % COLOURS}` }, name, h("strong", format(value(shown)))))),
      h("div.chart-body",
        h("div.y-axis", [top, top / 2, 0].map((value) => h("span", format(value)))),
        plot,
        h("div.x-axis", [start, end].map((time) => h("span", timeOfDay(time))))));
  }
}
