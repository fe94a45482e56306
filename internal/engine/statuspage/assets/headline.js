// The headline, and its copies in the tab's title and icon.

const iconColors = { good: "#2a9d63", wait: "#d9982b", bad: "#d64533" };

function showTone(tone) {
  document.body.dataset.tone = tone;
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="6" fill="${iconColors[tone]}"/></svg>`;
  const icon = document.querySelector("link[rel=icon]"), url = "data:image/svg+xml," + encodeURIComponent(svg);
  if (icon.href !== url) icon.href = url;
}

function showHeadline(summary) {
  showTone(summary.tone);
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
    row.append(element("td", name, "topic"), element("td", formatNumber(topic.waiting), "n"), element("td", age, "n"));
    return row;
  }));
  byId("stuck").hidden = stuck.length === 0;
}
