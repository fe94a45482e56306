"use strict";
(() => {
const id = (name) => document.getElementById(name);
const body = document.body;

// Text goes into the page as text, never as markup: topics and ids come from a database.
const put = (node, text) => {
  if (node.textContent !== text) node.textContent = text;
};
const make = (tag, text, className) => {
  const node = document.createElement(tag);
  if (text !== undefined) node.textContent = text;
  if (className) node.className = className;
  return node;
};

// Figures, written as the relay writes them.
const whole = new Intl.NumberFormat("en");
const number = (n) => whole.format(Math.round(n));
const rate = (n) => (n > 0 && n < 10 ? n.toFixed(1) : number(n));
const size = (n) => {
  let unit = "B";
  for (const next of ["kB", "MB", "GB", "TB"]) {
    if (n < 1024) break;
    n /= 1024;
    unit = next;
  }
  return (unit === "B" || n >= 100 || n % 1 === 0 ? n.toFixed(0) : n.toFixed(1)) + " " + unit;
};
const span = (ms) => {
  if (ms <= 0) return "0 ms";
  if (ms < 1) return "< 1 ms";
  if (ms < 1000) return ms.toFixed(0) + " ms";
  const s = ms / 1000;
  if (s < 10) return s.toFixed(1) + " s";
  if (s < 60) return Math.floor(s) + " s";
  if (s < 3600) return Math.floor(s / 60) + " min " + Math.floor(s % 60) + " s";
  if (s < 86400) return Math.floor(s / 3600) + " h " + Math.floor((s % 3600) / 60) + " min";
  return Math.floor(s / 86400) + " d " + Math.floor((s % 86400) / 3600) + " h";
};
const clock = (at) => new Date(at).toISOString().slice(11, 19); // UTC, as in the log
const moment = (at) => {
  const node = make("time", clock(at));
  node.dateTime = node.title = new Date(at).toISOString();
  return node;
};

// The state in words.
const icon = document.querySelector("link[rel=icon]");
const colors = { good: "#2a9d63", wait: "#d9982b", bad: "#d64533" };
const optional = (node, text) => {
  put(node, text || "");
  node.hidden = !text;
};
const say = (w) => {
  if (body.dataset.tone !== w.tone || icon.href.length < 20) {
    body.dataset.tone = w.tone;
    icon.href = "data:image/svg+xml," + encodeURIComponent(
      `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="6" fill="${colors[w.tone]}"/></svg>`);
  }
  put(id("title"), w.title); // read aloud when it changes
  put(id("detail"), w.detail);
  optional(id("advice"), w.advice);
  optional(id("reason"), w.reason);
  document.title = w.title + " outbox-relay: " + body.dataset.slot;
};

// The charts: columns of the last 15 minutes. A lag is in milliseconds here.
const minutes = 15, width = 900;
let past = [];
const nice = (n) => {
  const step = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 5, 10].map((by) => step * by).find((top) => top >= n);
};
const linear = (top, write) => ({ top, ticks: [[top, write(top)], [top / 2, write(top / 2)]], at: (v) => v / top });
// A lag is milliseconds on a good day and hours on a bad one: its scale is logarithmic.
const lags = [[10, "10 ms"], [100, "100 ms"], [1000, "1 s"], [1e4, "10 s"], [6e4, "1 min"], [6e5, "10 min"], [36e5, "1 h"], [36e6, "10 h"], [864e5, "1 day"], [864e6, "10 days"]];
const series = {
  lag: {
    write: span,
    scale: (most) => {
      const ticks = lags.slice(0, Math.max(3, lags.findIndex(([v]) => v >= most) + 1) || lags.length), top = ticks[ticks.length - 1][0];
      return { top, ticks, at: (v) => Math.max(0, Math.log10(Math.max(v, 1)) / Math.log10(top)) };
    },
  },
  events: { write: rate, scale: (most) => linear(nice(Math.max(most, 10)), rate) },
  backlog: { name: "Table backlog", write: number, scale: (most) => linear(nice(Math.max(most, 10)), number) },
  retained: {
    name: "Retained WAL",
    write: size,
    scale: (most) => {
      let unit = 1 << 20;
      while (most / unit > 1024) unit *= 1024;
      return linear(nice(Math.max(1, most / unit)) * unit, size);
    },
  },
};
const charts = [...document.querySelectorAll(".chart")].map((root) => ({
  ...series[root.dataset.series],
  key: root.dataset.series,
  value: root.querySelector("b"),
  ticks: root.querySelector(".ticks"),
  grid: root.querySelector(".grid"),
  area: root.querySelector(".area"),
  line: root.querySelector(".line"),
  cursor: root.querySelector(".cursor"),
  bands: root.querySelector(".bands"),
}));

// The third chart shows what waits in PostgreSQL: WAL for a slot, rows for polling.
const stored = charts[2];
const showMode = (polling) => {
  const key = polling ? "backlog" : "retained";
  if (stored.key === key) return;
  Object.assign(stored, series[key], { key, ruled: null });
  put(id("via"), polling ? "polling as" : "slot");
  for (const label of document.querySelectorAll(".stored")) put(label, stored.name);
};

// The top of the scale is a little below the picture's, so that a line there is not cut.
const height = (part) => 100 - 96 * part;
const rule = (chart, scale) => {
  if (chart.ruled === scale.top) return;
  chart.ruled = scale.top;
  chart.grid.setAttribute("d", scale.ticks.map(([v]) => `M0 ${height(scale.at(v))}H900`).join("") + "M300 0V100M600 0V100");
  chart.ticks.replaceChildren(...scale.ticks.map(([v, text]) => {
    const label = make("span", text);
    label.style.top = height(scale.at(v)) + "%";
    return label;
  }));
};

const place = (at, end) => width - (end - at) * (width / (minutes * 60000));
const draw = (chart, end) => {
  const scale = chart.scale(past.reduce((m, p) => Math.max(m, p[chart.key]), 0));
  rule(chart, scale);
  let line = "", area = "", from = -1, x = 0, before = 0;
  const shut = () => {
    if (from >= 0) area += `L${x} 100L${from} 100Z`;
    from = -1;
  };
  for (const p of past) {
    const gap = p[chart.key] < 0 || p.at - before > 5000;
    before = p.at;
    if (gap) shut();
    if (p[chart.key] < 0) continue;
    x = place(p.at, end).toFixed(1);
    const step = (from < 0 ? "M" : "L") + x + " " + height(scale.at(p[chart.key])).toFixed(1);
    if (from < 0) from = x;
    line += step;
    area += step;
  }
  shut();
  chart.line.setAttribute("d", line);
  chart.area.setAttribute("d", area);
};

// Times when the relay was a standby, which is normal, or otherwise not ready.
const condition = (p) => (p.standby ? ", standby" : p.ready ? "" : ", not ready");
const bands = () => {
  const out = [];
  for (const p of past) {
    const last = out[out.length - 1];
    if (p.ready && !p.standby) continue;
    if (last && last.standby === p.standby && p.at - last.to < 2500) last.to = p.at;
    else out.push({ from: p.at - 1000, to: p.at, standby: p.standby });
  }
  return out;
};
const shade = (chart, list, end) => {
  chart.bands.replaceChildren(...list.map((b) => {
    const rect = document.createElementNS("http://www.w3.org/2000/svg", "rect");
    const x = Math.max(0, place(b.from, end));
    rect.setAttribute("x", x);
    rect.setAttribute("width", Math.max(1, place(b.to, end) - x));
    rect.setAttribute("height", 100);
    if (b.standby) rect.setAttribute("class", "standby");
    return rect;
  }));
};

// A moment to look at, by pointer or by arrow keys; null is now.
const slider = id("charts");
let chosen = null;
const nearest = (at) => past.reduce((best, p) => (Math.abs(p.at - at) < Math.abs(best.at - at) ? p : best), past[0]);
const write = (chart, p) => (p[chart.key] < 0 ? "unknown" : chart.write(p[chart.key]));
const point = () => {
  if (!past.length) return;
  const end = past[past.length - 1].at;
  const p = chosen === null ? past[past.length - 1] : nearest(end + chosen * 1000);
  for (const c of charts) {
    put(c.value, chosen === null ? "" : write(c, p));
    const x = place(p.at, end).toFixed(1);
    c.cursor.setAttribute("d", chosen === null ? "" : `M${x} 0V100`);
  }
  put(id("moment"), chosen === null ? "" : clock(p.at) + condition(p));
  slider.setAttribute("aria-valuenow", Math.round((p.at - end) / 1000));
  slider.setAttribute("aria-valuetext", `${chosen === null ? "now" : clock(p.at)}: lag ${write(charts[0], p)}, ` +
    `${write(charts[1], p)} events per second, ${stored.name} ${write(stored, p)}${condition(p)}`);
};
const choose = (seconds) => {
  chosen = seconds === null || seconds >= 0 ? null : Math.max(-minutes * 60, seconds);
  point();
};
slider.addEventListener("pointermove", (e) => {
  const box = charts[0].line.ownerSVGElement.getBoundingClientRect();
  choose(((e.clientX - box.right) / box.width) * minutes * 60);
});
slider.addEventListener("pointerleave", () => choose(null));
slider.addEventListener("blur", () => choose(null));
slider.addEventListener("keydown", (e) => {
  const by = { ArrowLeft: -5, ArrowRight: 5, ArrowDown: -5, ArrowUp: 5, PageDown: -60, PageUp: 60 }[e.key];
  if (by) choose((chosen || 0) + by);
  else if (e.key === "Home") choose(-minutes * 60);
  else if (e.key === "End" || e.key === "Escape") choose(null);
  else return;
  e.preventDefault();
});

// The same as a table, a minute a line.
const tabulate = () => {
  const rows = new Map();
  for (const p of past) {
    const minute = Math.floor(p.at / 60000) * 60000;
    const row = rows.get(minute) || { lag: -1, events: 0, [stored.key]: -1, ready: true };
    row.lag = Math.max(row.lag, p.lag);
    row[stored.key] = Math.max(row[stored.key], p[stored.key]);
    row.events += p.events;
    row.ready = row.ready && (p.ready || p.standby);
    row.standby = row.standby || p.standby;
    rows.set(minute, row);
  }
  const lines = [...rows].reverse().map(([minute, r]) => {
    const tr = make("tr");
    tr.append(make("th", clock(minute).slice(0, 5)), make("td", r.lag < 0 ? "unknown" : span(r.lag), "n"), make("td", number(r.events), "n"),
      make("td", write(stored, r), "n"), make("td", !r.ready ? "no" : r.standby ? "standby" : "yes", r.ready ? "" : "bad"));
    tr.firstChild.scope = "row";
    return tr;
  });
  id("minutes").replaceChildren(...lines);
};

const redraw = () => {
  if (!past.length) return;
  const end = past[past.length - 1].at, list = bands();
  for (const c of charts) {
    draw(c, end);
    shade(c, list, end);
  }
  point();
  tabulate();
  figures();
};

// The tiles take the last ten seconds together, so that they can be read.
const figures = () => {
  const last = past.slice(-10), now = past[past.length - 1];
  const events = last.reduce((n, p) => n + p.events, 0), known = last.filter((p) => p.lag >= 0);
  put(id("rate"), rate(events / last.length));
  put(id("lag"), now.lag < 0 ? "unknown" : span(Math.max(...known.map((p) => p.lag))));
  put(id("retained"), write(stored, now));
};

const fact = (list, name, value, className) => {
  if (value === "" || value === undefined) return;
  const dd = make("dd", undefined, className);
  dd.append(value);
  list.push(make("dt", name), dd);
};
const state = (s) => {
  const total = Object.values(s.topics).reduce((n, t) => n + t.events, 0), lag = s.lag, safe = s.catalog.safe_bytes;
  const polling = s.mode === "polling";
  showMode(polling);
  put(id("unacked"), number(s.unacked.events));
  put(id("memory"), s.unacked.events ? `${size(s.unacked.bytes)} of ${size(s.unacked.limit_bytes)} of memory` : "the queue is empty");
  put(id("delivered"), total ? `${number(total)} since ${clock(s.started).slice(0, 5)}` : "none since startup");
  put(id("safe"), polling ? "rows not relayed yet" : !lag ? "unknown" : safe === undefined ? "no limit" : `${size(safe)} left before invalidation`);
  const progress = id("progress"), done = s.progress?.done;
  progress.hidden = !done;
  progress.value = done || 0;

  const slot = [], amount = (n) => (lag ? size(lag[n]) : "unknown"), { catalog, kafka: k } = s;
  fact(slot, "Mode", s.mode + (s.mode_switch ? `, switching to ${s.mode_switch.to}` : ""));
  if (s.polling) {
    for (const [table, position] of Object.entries(s.polling.positions || {})) fact(slot, "Position", `${number(position)} in ${table}`);
    fact(slot, "Leader", s.polling.leader || "none");
    fact(slot, "Waiting in the table", `${number(s.polling.ready_events)} events`);
    fact(slot, "Open gaps", number(s.polling.open_gaps));
    fact(slot, "Query failed", s.polling.error, "bad");
    fact(slot, "Unused slot", s.unused_slot && `retains ${size(s.unused_slot.retained_bytes)} of WAL`, "bad");
  } else if (!polling) {
    fact(slot, "Slot", catalog.slot ? catalog.slot + (catalog.wal_status ? `, WAL ${catalog.wal_status}` : "") : "unknown", ["lost", "missing"].includes(catalog.slot) ? "bad" : "");
    fact(slot, "Received up to", s.received_lsn);
    fact(slot, "Confirmed up to", s.confirmed_lsn);
    fact(slot, "Not received yet", amount("received_bytes"));
    fact(slot, "Not confirmed yet", amount("confirmed_bytes"));
    fact(slot, "System, timeline", s.system_id ? `${s.system_id}, ${s.timeline}` : "");
    fact(slot, "Query failed", catalog.error, "bad");
  }
  if (s.recovery) {
    const { checkpoint_at, problem, last_started, last_cause } = s.recovery;
    fact(slot, "Recovery checkpoint", checkpoint_at && moment(checkpoint_at));
    fact(slot, "Cannot recover", problem, "bad");
    fact(slot, "Last recovery", last_started && `${new Date(last_started).toISOString().slice(0, 10)} ${clock(last_started)} (${last_cause})`);
  }
  id("slot").replaceChildren(...slot);

  const kafka = [];
  fact(kafka, "Brokers", k.connected ? "connected" : "not connected", !k.connected && k.problem ? "bad" : "");
  fact(kafka, "Delivery", s.exactly_once ? "exactly once" : "at least once");
  const dead = s.dead_letters;
  fact(kafka, "Open dead letters", dead.open ? number(dead.open) : "", "bad");
  fact(kafka, "Dead letters", dead.total ? `${number(dead.total)} since startup` : "", dead.open === 0 ? "" : "bad");
  fact(kafka, "Throttled until", k.throttled_until && moment(k.throttled_until));
  fact(kafka, "Last acknowledged", k.last_ack ? moment(k.last_ack) : "nothing yet");
  fact(kafka, "Retrying since", k.retrying_since ? moment(k.retrying_since) : "", "bad");
  fact(kafka, "In flight", `${number(k.in_flight)} events in ${number(k.requests)} ${k.requests === 1 ? "request" : "requests"}`);
  fact(kafka, "Waiting to be sent", `${number(k.queued)} events`);
  fact(kafka, "Error", k.problem ? k.last_error : "", "bad");
  const schemas = s.schema_registry;
  if (schemas) fact(kafka, "Schema registry", schemas.failing_since ? schemas.last_error : schemas.registry, schemas.failing_since ? "bad" : "");
  id("kafka").replaceChildren(...kafka);
};

const none = (text, columns) => {
  const tr = make("tr", undefined, "none"), td = make("td", text);
  td.colSpan = columns;
  tr.append(td);
  return tr;
};
const nothing = "No event has been acknowledged since startup.";
// Rates of topics are those between this answer and the one ten seconds before.
let counts = [];
const topics = (now, at) => {
  if (counts.length && at - counts[counts.length - 1].at > 5000) counts = [];
  counts = [...counts.slice(-9), { at, now }];
  const first = counts[0], seconds = (at - first.at) / 1000;
  const rows = Object.entries(now).map(([name, { events }]) => ({ name, total: events, rate: seconds ? (events - (first.now[name]?.events || 0)) / seconds : 0 }));
  rows.sort((a, b) => b.rate - a.rate || b.total - a.total || (a.name < b.name ? -1 : 1));
  const all = rows.reduce((n, t) => n + t.rate, 0);
  put(id("topics-note"), rows.length ? `${number(rows.length)} ${rows.length === 1 ? "topic" : "topics"}, rates of the last ten seconds` : "");
  id("topics").replaceChildren(...(rows.length ? rows.slice(0, 100).map((t) => {
    const tr = make("tr"), name = make("td", t.name);
    name.style.setProperty("--share", all ? (100 * t.rate / all).toFixed(1) + "%" : "0%");
    tr.append(name, make("td", seconds ? rate(t.rate) : "–", "n"), make("td", number(t.total), "n"));
    return tr;
  }) : [none(nothing, 3)]));
};
const events = (newest) => {
  const rows = (newest || []).slice(0, 18).map((e) => {
    const tr = make("tr"), at = make("td", undefined, "time");
    at.append(moment(e.acked));
    const topic = e.dead_letter ? make("td", `Dead letter (${e.dead_letter})${e.topic ? " for " + e.topic : ""}`, "bad") : make("td", e.topic);
    tr.append(at, topic, make("td", e.id || "none", "id"), make("td", e.delay ? span(e.delay / 1e6) : "–", "n"));
    return tr;
  });
  const list = id("events");
  list.replaceChildren(...(rows.length ? rows : [none(nothing, 4)]));
  for (const tr of list.children) { // a narrow window lays rows out as no table, which must not keep them from being one
    tr.setAttribute("role", "row");
    for (const td of tr.children) td.setAttribute("role", "cell");
  }
};
const log = (l) => {
  const lines = l.lines || [];
  put(id("log-note"), l.total > lines.length ? `the last ${lines.length} of ${number(l.total)} since startup` : "");
  id("log").replaceChildren(...(lines.length ? lines.map(({ time, level, message, error, ...fields }) => {
    const li = make("li", undefined, level), at = make("span", undefined, "time");
    at.append(moment(time));
    li.append(at, make("span", level === "warn" ? "warning" : level, "level"), make("span", message));
    for (const more of [error, Object.entries(fields).map((field) => field.join("=")).join(" ")]) if (more) li.append(make("span", more, "more"));
    return li;
  }) : [make("li", "None since startup.", "none")]));
};

// The relay is asked once a second, and not while nobody sees the page. Samples come once: the request says from when on.
let said = null, ended = false, heard = Date.now(), again = 0;
const take = (s) => {
  heard = Date.now();
  said = s.summary;
  ended = s.state === "ended";
  delete body.dataset.stale;
  say(said);
  state(s);
  topics(s.topics, Date.parse(s.at));
  events(s.recent);
  log(s.warnings);
  past.push(...(s.samples || []).map(([at, lag, events, retained, ready, backlog, standby]) => ({ at, lag: lag < 0 ? lag : lag / 1000, events, retained, ready, backlog, standby })));
  past = past.filter((p) => p.at >= past[past.length - 1].at - minutes * 60000);
  redraw();
};
const ask = async () => {
  clearTimeout(again);
  if (document.hidden) return;
  try {
    const since = past.length ? past[past.length - 1].at : 0;
    // The page may be served under a path prefix. A relative URL would inherit credentials, which fetch rejects.
    const directory = location.origin + location.pathname.replace(/[^/]*$/, "");
    const answer = await fetch(`${directory}status?since=${since}`, { signal: AbortSignal.timeout(3000) });
    if (!answer.ok) throw new Error(answer.status);
    take(await answer.json());
  } catch {
    silent();
  }
  clearTimeout(again);
  if (!ended) again = setTimeout(ask, 1000);
};

// A page that has heard nothing says so instead of showing an old state as if it were the present one.
const silent = () => {
  const quiet = Date.now() - heard;
  if (quiet < 4000) return;
  body.dataset.stale = "";
  say({
    tone: "bad", title: "The relay is not responding.",
    detail: `For ${span(quiet)}. ${said ? "Last known state: " + said.title + " " + said.detail : ""}`,
    advice: "It may be stopped or restarting. This page keeps retrying.",
  });
};
document.addEventListener("visibilitychange", () => {
  heard = Date.now();
  ask();
});
id("defaults").addEventListener("change", (e) => id("options").classList.toggle("changed", !e.target.checked));
ask();
})();
