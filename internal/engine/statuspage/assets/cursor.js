// The moment that the user has chosen in the charts, with a pointer or the keyboard.

const slider = byId("charts");

// chosenAt is a time in milliseconds, or null for now.
let chosenAt = null;

const nearestSample = (at) => samples.reduce((best, sample) => (Math.abs(sample.at - at) < Math.abs(best.at - at) ? sample : best));

function showCursor() {
  const sample = chosenAt === null || samples.length === 0 ? null : nearestSample(chosenAt);
  for (const chart of charts) {
    overwriteText(chart.root.querySelector("b"), sample ? formatValue(chart.series, sample) : "");
    setPath(chart, ".cursor", sample ? `M${chartX(sample.at).toFixed(1)} 0V100` : "");
  }
  overwriteText(byId("moment"), sample ? formatClock(sample.at) + describeCondition(sample) : "");
  if (samples.length > 0) describeForScreenReader(sample ?? samples.at(-1));
}

const describeCondition = (sample) => (sample.standby ? ", standby" : sample.ready ? "" : ", not ready");

function describeForScreenReader(sample) {
  const secondsAgo = (at) => Math.round((at - samples.at(-1).at) / 1000);
  const stored = charts.at(-1).series;
  slider.setAttribute("aria-valuemin", secondsAgo(samples[0].at));
  slider.setAttribute("aria-valuenow", secondsAgo(sample.at));
  slider.setAttribute("aria-valuetext", `${chosenAt === null ? "now" : formatClock(sample.at)}: lag ${formatValue(series.lag, sample)}, ` +
    `${formatValue(series.events, sample)} events per second, ${stored.name} ${formatValue(stored, sample)}${describeCondition(sample)}`);
}

function choose(at) {
  const isPast = at !== null && samples.length > 0 && at < samples.at(-1).at;
  chosenAt = isPast ? Math.max(at, samples[0].at) : null;
  showCursor();
}

const newestTime = () => samples.at(-1)?.at ?? 0;

for (const type of ["pointerdown", "pointermove"]) {
  slider.addEventListener(type, (event) => {
    const box = slider.querySelector("svg").getBoundingClientRect();
    choose(newestTime() + ((event.clientX - box.right) / box.width) * historyMillis);
  });
}
// A finger leaves at the end of each tap, so its choice stays until the focus moves.
slider.addEventListener("pointerleave", (event) => {
  if (event.pointerType !== "touch") choose(null);
});
slider.addEventListener("blur", () => choose(null));
slider.addEventListener("keydown", (event) => {
  const seconds = { ArrowLeft: -5, ArrowRight: 5, ArrowDown: -5, ArrowUp: 5, PageDown: -60, PageUp: 60 }[event.key];
  if (seconds) choose((chosenAt ?? newestTime()) + seconds * 1000);
  else if (event.key === "Home") choose(0);
  else if (event.key === "End" || event.key === "Escape") choose(null);
  else return;
  event.preventDefault();
});
