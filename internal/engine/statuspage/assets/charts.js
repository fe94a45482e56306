// Draws the samples. Each chart is an SVG of 900 by 100 units.

const chartWidth = 900;

const charts = [...document.querySelectorAll(".chart")].map((root) => ({ root, series: series[root.dataset.series] }));

function roundUp(n) {
  const step = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 5, 10].map((factor) => step * factor).find((top) => top >= n);
}

// A scale has labeled ticks, and maps a value to a fraction of the height.
const linearScale = (top, format) => ({ ticks: [[top, format(top)], [top / 2, format(top / 2)]], fraction: (value) => value / top });

// A lag is milliseconds on a good day and hours on a bad one, so its scale is logarithmic.
const lagTicks = [
  [10, "10 ms"], [100, "100 ms"], [1000, "1 s"], [1e4, "10 s"], [6e4, "1 min"],
  [6e5, "10 min"], [36e5, "1 h"], [36e6, "10 h"], [864e5, "1 day"], [864e6, "10 days"],
];

const scales = {
  lag(largest) {
    const covering = lagTicks.findIndex(([value]) => value >= largest);
    const ticks = covering < 0 ? lagTicks : lagTicks.slice(0, Math.max(3, covering + 1));
    return { ticks, fraction: (value) => Math.log10(Math.max(value, 1)) / Math.log10(ticks.at(-1)[0]) };
  },
  events: (largest) => linearScale(roundUp(Math.max(largest, 10)), formatShort),
  backlog: (largest) => linearScale(roundUp(Math.max(largest, 10)), formatShort),
  retained(largest) {
    let unit = 1 << 20;
    while (largest / unit > 1024) unit *= 1024;
    return linearScale(roundUp(Math.max(1, largest / unit)) * unit, formatSize);
  },
};

const chartX = (at) => chartWidth - (samples.at(-1).at - at) * (chartWidth / historyMillis);
// The top of the scale is a little below the chart's, so that a line there is not cut.
const chartY = (scale, value) => 100 - 96 * scale.fraction(value);

const setPath = (chart, selector, path) => chart.root.querySelector(selector).setAttribute("d", path);

function drawGrid(chart, scale) {
  setPath(chart, ".grid", scale.ticks.map(([value]) => `M0 ${chartY(scale, value)}H${chartWidth}`).join("") + "M300 0V100M600 0V100");
  setChildren(chart.root.querySelector(".ticks"), scale.ticks.map(([value, text]) => {
    const label = element("span", text);
    label.style.top = chartY(scale, value) + "%";
    return label;
  }));
}

// knownRuns splits the samples where a value is unknown, or where the relay took none for a while.
function knownRuns(key) {
  const runs = [];
  samples.forEach((sample, i) => {
    if (sample[key] < 0) return;
    const previous = samples[i - 1];
    if (!previous || previous[key] < 0 || sample.at - previous.at > 5000) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

function drawLine(chart, scale) {
  const key = chart.series.key;
  let line = "", area = "";
  for (const run of knownRuns(key)) {
    const xs = run.map((sample) => chartX(sample.at).toFixed(1));
    const path = "M" + run.map((sample, i) => `${xs[i]} ${chartY(scale, sample[key]).toFixed(1)}`).join("L");
    line += path;
    area += `${path}L${xs.at(-1)} 100L${xs[0]} 100Z`;
  }
  setPath(chart, ".line", line);
  setPath(chart, ".area", area);
}

// findBands returns the periods in which the relay was a standby, which is normal, or otherwise not ready.
function findBands() {
  const bands = [];
  for (const sample of samples) {
    if (sample.ready && !sample.standby) continue;
    const last = bands.at(-1);
    if (last && last.standby === sample.standby && sample.at - last.to < 2500) last.to = sample.at;
    else bands.push({ from: sample.at - 1000, to: sample.at, standby: sample.standby });
  }
  return bands;
}

function drawBands(chart, bands) {
  chart.root.querySelector(".bands").replaceChildren(...bands.map((band) => {
    const rect = document.createElementNS("http://www.w3.org/2000/svg", "rect");
    const x = Math.max(0, chartX(band.from));
    rect.setAttribute("x", x);
    rect.setAttribute("width", Math.max(1, chartX(band.to) - x));
    rect.setAttribute("height", 100);
    if (band.standby) rect.setAttribute("class", "standby");
    return rect;
  }));
}

function drawCharts(stored) {
  charts.at(-1).series = stored;
  const bands = findBands();
  for (const chart of charts) {
    const key = chart.series.key;
    const scale = scales[key](Math.max(0, ...samples.map((sample) => sample[key])));
    drawGrid(chart, scale);
    drawLine(chart, scale);
    drawBands(chart, bands);
  }
}
