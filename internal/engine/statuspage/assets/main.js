// Requests /status once a second for as long as the page is open: also in the background, where the tab's icon and
// title are still visible, and after the relay has exited, because it may be started again.

const pollInterval = 1000, requestTimeout = 3000;

// The page may be served under a path prefix. A relative URL would inherit credentials, which fetch rejects.
const directory = location.origin + location.pathname.replace(/[^/]*$/, "");

let lastStatus = null;
let lastResponseAt = Date.now(); // by the browser's wall clock, which also counts the time of a suspended computer
let responding = true;

async function request(path) {
  const response = await fetch(directory + path, { signal: AbortSignal.timeout(requestTimeout) });
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return response;
}

// followNewProcess replaces what belongs to the previous process: its counts, and the parts that it has rendered.
async function followNewProcess(started) {
  const page = new DOMParser().parseFromString(await (await request("")).text(), "text/html");
  if (page.querySelector("script").textContent !== document.querySelector("script").textContent) {
    location.reload(); // another version, whose status this script may misread
  }
  for (const part of page.querySelectorAll("[data-rendered]")) byId(part.id).replaceChildren(...part.childNodes);
  Object.assign(document.body.dataset, { slot: page.body.dataset.slot, started });
  samples = [];
  topicTotals = [];
}

// requestStatus requests the samples that the page does not have yet.
const requestStatus = async () => (await request(`status?since=${newestTime()}`)).json();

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

function showSilence(error) {
  if (lastStatus?.state === "ended") { // its exit code and error explain the silence
    showAsOld(lastStatus.summary);
    return;
  }
  const lastKnown = lastStatus ? ` Last known state: ${lastStatus.summary.title}` : "";
  showAsOld({
    tone: "bad",
    title: "The relay is not responding.",
    detail: `No response for ${formatDuration(Date.now() - lastResponseAt)}.${lastKnown}`,
    reason: `Request for /status: ${error.message}`,
    advice: "It may have been killed, or this browser cannot reach it. This page keeps retrying. See docs/runbook.md#if-the-relay-is-not-running.",
  });
}

// showPause is for a page that the browser has stopped or slowed down, which says nothing about the relay.
function showPause() {
  if (responding) showAsOld({ tone: "wait", title: "This page is out of date.", detail: "The browser has paused its updates." });
}

async function poll() {
  if (Date.now() - lastResponseAt > pollInterval + requestTimeout) showPause();
  const status = await currentStatus().catch(showSilence);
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
  if (!document.hidden && nextPoll !== null) pollForever(); // the timers of a background tab may be a minute late
});
byId("defaults").addEventListener("change", (event) => byId("options").classList.toggle("changed", !event.target.checked));
pollForever();
