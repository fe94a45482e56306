// The lists of topics, recent events and warnings.

const noEvents = "No event has been acknowledged since startup.";

// topicTotals are those of the last ten responses, oldest first.
let topicTotals = [];

// topicRates returns each topic with its events per second, or with a rate of null if this is the first response.
function topicRates(status) {
  const at = Date.parse(status.at);
  topicTotals = [...topicTotals.filter((totals) => at - totals.at <= 10500), { at, topics: new Map(Object.entries(status.topics)) }];
  const oldest = topicTotals[0], seconds = (at - oldest.at) / 1000;
  return Object.entries(status.topics).map(([name, topic]) => {
    const before = oldest.topics.get(name)?.events ?? 0;
    return { ...topic, name, rate: seconds > 0 ? (topic.events - before) / seconds : null };
  });
}

function topicRow(topic, totalRate) {
  const row = element("tr"), name = element("td", topic.name, "topic");
  name.style.setProperty("--share", totalRate ? ((100 * topic.rate) / totalRate).toFixed(1) + "%" : "0%");
  row.append(
    name,
    figureCell("Per second", topic.rate === null ? "–" : formatRate(topic.rate)),
    figureCell("Waiting", formatNumber(topic.waiting ?? 0), topic.stuck ? "n bad" : "n"),
    figureCell("Total", formatNumber(topic.events)),
  );
  return row;
}

function showTopics(status) {
  const topics = topicRates(status);
  topics.sort((a, b) => Boolean(b.stuck) - Boolean(a.stuck) || b.rate - a.rate || b.events - a.events || (a.name < b.name ? -1 : 1));
  const totalRate = topics.reduce((sum, topic) => sum + topic.rate, 0);
  setText(byId("topics-note"), topics.length ? `${formatCount(topics.length, "topic")}, rates of the last ten seconds` : "");
  setChildren(byId("topics"), topics.length ? topics.map((topic) => topicRow(topic, totalRate)) : [placeholderRow(noEvents, 4)]);
}

function eventRow(event, now) {
  const row = element("tr"), time = element("td", undefined, "time");
  time.append(timeElement(event.acked, now));
  const topic = event.dead_letter
    ? element("td", `Dead letter (${event.dead_letter})${event.topic ? " for " + event.topic : ""}`, "bad")
    : element("td", event.topic);
  row.append(time, topic, element("td", event.id || "none", "id"), element("td", event.delay ? formatDuration(event.delay / 1e6) : "–", "n"));
  return row;
}

function showEvents(status) {
  const rows = (status.recent ?? []).slice(0, 18).map((event) => eventRow(event, status.at));
  if (rows.length === 0) rows.push(placeholderRow(noEvents, 4));
  for (const row of rows) { // a narrow window lays the rows out as grids, which would hide the table from a screen reader
    row.setAttribute("role", "row");
    for (const cell of row.children) cell.setAttribute("role", "cell");
  }
  setChildren(byId("events"), rows);
}

// logItem gives an error and a remedy their own blocks, so that their commands can be copied.
function logItem({ time, level, message, error, remedy, ...fields }, now) {
  const item = element("li", undefined, level), at = element("span", undefined, "time");
  at.append(timeElement(time, now));
  item.append(at, element("span", level === "warn" ? "warning" : level, "level"), element("span", message));
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  for (const text of [error, remedy, pairs.join(" ")]) {
    if (text) item.append(element("span", text, "more"));
  }
  return item;
}

function showLog(status) {
  const lines = status.warnings.lines ?? [], total = status.warnings.total;
  setText(byId("log-note"), total > lines.length ? `the last ${lines.length} of ${formatNumber(total)} since startup` : "");
  setChildren(byId("log"), lines.length ? lines.map((line) => logItem(line, status.at)) : [element("li", "None since startup.", "none")]);
}
