// Requests to the relay, and what the page says when one fails.

// A slow link may take much longer for a whole response, so this bounds only the time without any data.
const silenceLimit = 4000;

// The page may be served under a path prefix, with or without its last slash. A relative URL would inherit
// credentials, which fetch rejects.
const directory = location.origin + location.pathname.replace(/\/index\.html$|\/?$/, "") + "/";

// A RequestError is a response that is not the expected one.
class RequestError extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

// request returns the body of a response.
async function request(path, options) {
  const controller = new AbortController();
  let timer;
  const restartTimer = () => {
    clearTimeout(timer);
    timer = setTimeout(() => controller.abort(new Error(`no data for ${formatDuration(silenceLimit)}`)), silenceLimit);
  };
  try {
    restartTimer();
    const response = await fetch(directory + path, { ...options, signal: controller.signal });
    if (!response.ok) throw new RequestError(`HTTP status ${response.status}`, response.status);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let text = ""; ; ) {
      restartTimer();
      const { done, value } = await reader.read();
      if (done) return text;
      text += value;
    }
  } finally {
    clearTimeout(timer);
  }
}

// requestStatus requests the samples that the page does not have yet.
async function requestStatus() {
  const text = await request(`status?since=${newestTime()}`);
  try {
    const status = JSON.parse(text);
    if (status.summary) return status;
  } catch {
    // reported below
  }
  throw new RequestError("the response is not a relay's status", 200);
}

// needsLogin reports that a request hangs in the browser's login dialog. Without credentials, it opens none.
async function needsLogin(error) {
  if (error instanceof RequestError || error instanceof TypeError) return false; // a response, or no connection
  return request("livez", { credentials: "omit" }).then(() => false, (probe) => probe.status === 401);
}

// A proxy responds with these if it cannot reach the relay.
const gatewayStatuses = [502, 503, 504];

// describeFailure returns a headline without its detail. A failure of the page's own request says nothing about the relay.
async function describeFailure(error) {
  const reason = `Request for ${directory}status: ${error.message}`;
  if (error.status === 401 || error.status === 403) {
    return { tone: "wait", title: "This page is not authorized.", reason, advice: "The relay may be working. Reload this page, and log in again." };
  }
  if (error instanceof RequestError && !gatewayStatuses.includes(error.status)) {
    const advice = "The relay may be working. Check that a proxy passes on every path below this page's address, and reload this page.";
    return { tone: "wait", title: "This page cannot read the status.", reason, advice };
  }
  if (await needsLogin(error)) {
    const advice = "The server asks for a login. Reload this page, and log in again. If that hangs too, the relay is not responding.";
    return { tone: "bad", title: "This page may need a new login.", reason, advice };
  }
  return {
    tone: "bad",
    title: "The relay is not responding.",
    reason,
    advice: "It may have stopped or failed, and its log says which. Or this browser cannot reach it. This page keeps retrying. " +
      "See docs/runbook.md#if-the-relay-is-not-running.",
  };
}
