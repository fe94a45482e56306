// The samples of the last 15 minutes, and the figures and the table that are computed from them.

const historyMillis = 15 * 60 * 1000;

// samples are oldest first. A negative value is unknown, and a lag is in milliseconds.
let samples = [];

function addSamples(arrays) {
  for (const [at, lagMicros, events, retained, ready, backlog, standby] of arrays) {
    samples.push({ at, lag: lagMicros < 0 ? lagMicros : lagMicros / 1000, events, retained, ready, backlog, standby });
  }
  samples = samples.filter((sample) => sample.at >= samples.at(-1).at - historyMillis);
}

// Each series is a field of the samples.
const series = {
  lag: { key: "lag", format: formatDuration },
  events: { key: "events", format: formatRate },
  retained: { key: "retained", format: formatSize, name: "Retained WAL" },
  backlog: { key: "backlog", format: formatNumber, name: "Table backlog" },
};

// storedSeries is what waits in PostgreSQL: WAL for a slot, and rows for polling.
const storedSeries = (status) => (status.mode === "polling" ? series.backlog : series.retained);

const formatValue = (one, sample) => (sample[one.key] < 0 ? "unknown" : one.format(sample[one.key]));

// showRecentFigures takes the last ten seconds together, so that the figures can be read.
function showRecentFigures(stored) {
  const newest = samples.at(-1);
  if (!newest) {
    for (const id of ["rate", "lag", "retained"]) setText(byId(id), "–");
    return;
  }
  const recent = samples.filter((sample) => newest.at - sample.at < 9500);
  setText(byId("rate"), formatRate(recent.reduce((sum, sample) => sum + sample.events, 0) / recent.length));
  setText(byId("lag"), newest.lag < 0 ? "unknown" : formatDuration(Math.max(...recent.map((sample) => sample.lag))));
  setText(byId("retained"), formatValue(stored, newest));
}

function readinessCell(minute) {
  const notReady = minute.filter((sample) => !sample.ready && !sample.standby).length;
  if (notReady > 0) return figureCell("Ready", `not for ${notReady}\u00a0s`, "bad");
  return figureCell("Ready", minute.some((sample) => sample.standby) ? "standby" : "yes", "");
}

function minuteRow(minute, stored) {
  const maximum = (one) => formatValue(one, { [one.key]: Math.max(...minute.map((sample) => sample[one.key])) });
  const row = element("tr"), heading = element("th", formatClock(minute[0].at).slice(0, 5));
  heading.scope = "row";
  row.append(
    heading,
    figureCell("Maximum lag", maximum(series.lag)),
    figureCell("Events", formatNumber(minute.reduce((sum, sample) => sum + sample.events, 0))),
    figureCell(stored.name, maximum(stored)),
    readinessCell(minute),
  );
  return row;
}

function showMinutes(stored) {
  const minutes = new Map();
  for (const sample of samples) {
    const key = Math.floor(sample.at / 60000);
    if (!minutes.has(key)) minutes.set(key, []);
    minutes.get(key).push(sample);
  }
  setChildren(byId("minutes"), [...minutes.values()].reverse().map((minute) => minuteRow(minute, stored)));
}
