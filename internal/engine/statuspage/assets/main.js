// Requests /status once a second for as long as the page is open: also in the background, where the tab's icon and
// title are still visible, and after the relay has exited, because it may be started again.

const pollInterval = 1000;

// outdatedAfter is the age from which the page no longer presents its figures as current.
const outdatedAfter = pollInterval + silenceLimit + 1000;

let lastStatus = null;
let lastResponseAt = Date.now(); // by the browser's wall clock, which also counts the time of a suspended computer
let responding = true;

// resolveLinks keeps the links below a path prefix that was entered without its last slash.
function resolveLinks() {
  if (directory === location.origin + location.pathname) return;
  for (const link of document.querySelectorAll("footer a")) link.href = new URL(link.getAttribute("href"), directory);
}

// followNewProcess replaces what belongs to the previous process: its counts, and the parts that it has rendered.
async function followNewProcess(started) {
  const page = new DOMParser().parseFromString(await request(""), "text/html");
  if (page.querySelector("script").textContent !== document.querySelector("script").textContent) {
    location.reload(); // another version, whose status this script may misread
  }
  for (const part of page.querySelectorAll("[data-rendered]")) byId(part.id).replaceChildren(...part.childNodes);
  Object.assign(document.body.dataset, { slot: page.body.dataset.slot, started });
  resolveLinks();
  samples = [];
  topicTotals = [];
}

async function currentStatus() {
  const status = await requestStatus();
  if (status.started === document.body.dataset.started) return status;
  await followNewProcess(status.started);
  return requestStatus(); // now with all of its samples
}

function showStatus(status) {
  const stored = storedSeries(status);
  addSamples(status.samples ?? []);
  showHeadline(status.summary);
  showProgress(status.progress?.done);
  showStuckTopics(status);
  showMode(status);
  showTiles(status);
  showRecentFigures(stored);
  drawCharts(stored);
  showCursor();
  showMinutes(stored);
  showTopics(status);
  showPostgres(status);
  showKafka(status);
  showEvents(status);
  showLog(status);
  document.body.removeAttribute("data-stale");
}

// showAsOld replaces the headline, and marks everything below it as the last known state.
function showAsOld(summary) {
  for (const node of document.querySelectorAll("[data-held]")) node.removeAttribute("data-held");
  showHeadline(summary);
  showProgress();
  byId("stuck").hidden = true;
  if (!lastStatus) return;
  const age = formatDuration(Date.now() - lastResponseAt);
  overwriteText(byId("stale-note"), `The figures below are from ${formatClock(lastStatus.at)} UTC, ${age} ago.`);
  document.body.setAttribute("data-stale", "");
}

// describeLastState never leaves the last words of a process as the headline: another may have started and failed since.
function describeLastState() {
  if (!lastStatus) return "";
  const { title, detail } = lastStatus.summary;
  return ` Last known state: ${title}${lastStatus.exit_code ? " " + detail : ""}`;
}

async function showFailure(error) {
  const failure = await describeFailure(error);
  if (lastStatus?.exit_code) failure.reason += `\n\nThe relay's last error:\n${lastStatus.summary.reason}`;
  showAsOld({ ...failure, detail: `No status for ${formatDuration(Date.now() - lastResponseAt)}.${describeLastState()}` });
}

// showDelay is for a page that the browser or the network holds up, which says nothing about the relay.
function showDelay(detail) {
  if (responding) showAsOld({ tone: "wait", title: "This page is out of date.", detail });
}

const showPause = () => showDelay("The browser has paused its updates.");

async function poll() {
  if (Date.now() - lastResponseAt > outdatedAfter) showPause();
  const slow = setTimeout(() => showDelay("It is waiting for a slow response."), outdatedAfter - pollInterval);
  const status = await currentStatus().catch(showFailure);
  clearTimeout(slow);
  responding = status !== undefined;
  if (!responding) return;
  lastStatus = status;
  lastResponseAt = Date.now();
  showStatus(status);
}

let nextPoll = null; // null while a request is running

function pollForever() {
  clearTimeout(nextPoll);
  nextPoll = null;
  poll().finally(() => (nextPoll = setTimeout(pollForever, pollInterval)));
}

document.addEventListener("freeze", showPause);
document.addEventListener("visibilitychange", () => {
  showIcon();
  if (!document.hidden && nextPoll !== null) pollForever(); // the timers of a background tab may be a minute late
});
byId("defaults").addEventListener("change", (event) => byId("options").classList.toggle("changed", !event.target.checked));
resolveLinks();
pollForever();
