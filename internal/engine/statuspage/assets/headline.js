// The headline, and its copies in the tab's title and icon.

const iconColors = { good: "#2a9d63", wait: "#d9982b", bad: "#d64533", unwatched: "#8a9099" };

// showIcon is never green in the background. The browser may freeze such a tab, and then loads no new icon.
function showIcon() {
  const tone = document.body.dataset.tone;
  const color = iconColors[tone === "good" && document.hidden ? "unwatched" : tone];
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="6" fill="${color}"/></svg>`;
  const icon = document.querySelector("link[rel=icon]"), url = "data:image/svg+xml," + encodeURIComponent(svg);
  if (icon.href !== url) icon.href = url;
}

function showHeadline(summary) {
  document.body.dataset.tone = summary.tone;
  showIcon();
  // A selection holds its text back only within one state, so that no repair appears under the title of another.
  const write = byId("title").textContent === summary.title ? setText : overwriteText;
  overwriteText(byId("title"), summary.title); // a screen reader announces each change
  write(byId("detail"), summary.detail);
  for (const part of ["advice", "reason"]) {
    write(byId(part), summary[part] ?? "");
    byId(part).hidden = byId(part).textContent === "";
  }
  document.title = `${summary.title} outbox-relay: ${document.body.dataset.slot}`;
}

function showProgress(done) {
  byId("progress").hidden = !done;
  byId("progress").value = done ?? 0;
}

function showStuckTopics(status) {
  const stuck = Object.entries(status.topics).filter(([, topic]) => topic.stuck);
  setChildren(byId("stuck-topics"), stuck.map(([name, topic]) => {
    const age = topic.oldest ? formatDuration(new Date(status.at) - new Date(topic.oldest)) : "unknown";
    const row = element("tr");
    row.append(element("td", name, "topic"), figureCell("Waiting", formatNumber(topic.waiting)), figureCell("Oldest", age));
    return row;
  }));
  byId("stuck").hidden = stuck.length === 0;
}
