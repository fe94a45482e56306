// The current figures: the tiles, and the cards about PostgreSQL and Kafka.

function showMode(status) {
  setText(byId("via"), status.mode === "polling" ? "polling as" : "slot");
  for (const label of document.querySelectorAll(".stored")) setText(label, storedSeries(status).name);
}

function describeHeadroom(status) {
  if (status.mode === "polling") return "rows not relayed, sampled every 5 s";
  if (!status.lag) return "unknown";
  const safe = status.catalog.safe_bytes;
  if (safe === undefined) return status.catalog.slot === "lost" ? "the slot is lost" : "no limit";
  return safe > 0 ? `${formatSize(safe)} left before invalidation` : "beyond the limit";
}

function showTiles(status) {
  const { events, bytes, limit_bytes: limit } = status.unacked;
  const delivered = Object.values(status.topics).reduce((sum, topic) => sum + topic.events, 0);
  setText(byId("unacked"), formatNumber(events));
  setText(byId("memory"), `${formatSize(bytes)} of ${formatSize(limit)} of memory`);
  setText(byId("delivered"), `${delivered ? formatNumber(delivered) : "none"} since ${formatTime(status.started, status.at)}`);
  setText(byId("safe"), describeHeadroom(status));
}

// showFacts takes entries of a name, a value and whether it is bad. It omits those without a value.
function showFacts(list, facts) {
  setChildren(list, facts.filter(([, value]) => value).flatMap(([name, value, bad]) => [element("dt", name), element("dd", value, bad && "bad")]));
}

function pollingFacts({ state, polling, unused_slot: unused }) {
  if (!polling) return [];
  if (polling.error) return [["Query failed", polling.error, true]];
  return [
    ...Object.entries(polling.positions ?? {}).map(([table, position]) => ["Position", `${formatNumber(position)} in ${table}`]),
    ["Leader", state === "streaming" ? "this relay" : polling.leader || "none"], // the sample may predate this session
    ["Waiting in the table", formatCount(polling.ready_events, "event")],
    ["Open gaps", formatNumber(polling.open_gaps)],
    ["Unused slot", unused && `retains ${formatSize(unused.retained_bytes)} of WAL`, true],
  ];
}

function slotFacts(status) {
  const { catalog, lag } = status;
  const slot = catalog.slot ? catalog.slot + (catalog.wal_status ? `, WAL ${catalog.wal_status}` : "") : "unknown";
  const position = (lsn) => lsn !== "0/0" && lsn; // a relay that has not streamed has none
  const sampled = catalog.sampled_at ? `, as of ${formatTime(catalog.sampled_at, status.at)}` : ""; // older than the positions
  const unusable = ["lost", "missing"].includes(catalog.slot) && status.state !== "snapshot"; // a snapshot ends by creating it
  return [
    ["Slot", slot, unusable],
    ["Received up to", position(status.received_lsn)],
    ["Acknowledged up to", position(status.confirmed_lsn)],
    ["Not received yet", lag ? formatSize(lag.received_bytes) : "unknown"],
    ["Not confirmed", lag ? `${formatSize(lag.confirmed_bytes)}${sampled}` : "unknown"],
    ["System", status.system_id],
    ["Timeline", status.timeline],
    ["Query failed", catalog.error, true],
  ];
}

function recoveryFacts({ recovery, at }) {
  if (!recovery) return [];
  return [
    ["Recovery checkpoint", recovery.checkpoint_at && formatTime(recovery.checkpoint_at, at)],
    ["Cannot recover", recovery.problem, true],
    ["Last recovery", recovery.last_started && `${formatTime(recovery.last_started, at)} (${recovery.last_cause})`],
  ];
}

function showPostgres(status) {
  showFacts(byId("slot"), [
    ["Mode", status.mode + (status.mode_switch ? `, switching to ${status.mode_switch.to}` : "")],
    ...(status.mode === "polling" ? pollingFacts(status) : slotFacts(status)),
    ...recoveryFacts(status),
  ]);
}

// describeBrokers does not use the producer's state between sessions, when it is left over from the last one.
function describeBrokers({ state, kafka }) {
  if (!["streaming", "snapshot", "stopping"].includes(state)) return "not in use";
  return kafka.connected ? "connected" : "not connected";
}

function showKafka(status) {
  const { kafka, dead_letters: dead, schema_registry: registry } = status;
  const time = (at) => at && formatTime(at, status.at);
  showFacts(byId("kafka"), [
    ["Brokers", describeBrokers(status), !kafka.connected && kafka.problem],
    ["Delivery", status.exactly_once ? "exactly once" : "at least once"],
    ["Open dead letters", dead.open && formatNumber(dead.open), true],
    ["Dead letters", dead.total && `${formatNumber(dead.total)} since startup`, dead.open !== 0],
    ["Throttled until", time(kafka.throttled_until)],
    ["Last acknowledged", time(kafka.last_ack) ?? "nothing yet"],
    ["Retrying since", time(kafka.retrying_since), true],
    ["In flight", `${formatCount(kafka.in_flight, "event")} in ${formatCount(kafka.requests, "request")}`],
    ["Waiting to be sent", formatCount(kafka.queued, "event")],
    ["Schema registry", registry && (registry.failing_since ? registry.last_error : registry.registry), registry?.failing_since],
  ]);
}
