// Numbers and times, written as the relay writes them.

const integerFormat = new Intl.NumberFormat("en");
const formatNumber = (n) => integerFormat.format(Math.round(n));
const formatRate = (n) => (n > 0 && n < 10 ? n.toFixed(1) : formatNumber(n));
const compactFormat = new Intl.NumberFormat("en", { notation: "compact" });
const formatShort = (n) => (n < 10000 ? formatRate(n) : compactFormat.format(n));
const formatCount = (n, noun) => `${formatNumber(n)} ${noun}${n === 1 ? "" : "s"}`;

function formatSize(bytes) {
  let n = bytes, unit = "B";
  for (const next of ["kB", "MB", "GB", "TB"]) {
    if (n < 1024) break;
    n /= 1024;
    unit = next;
  }
  return (unit === "B" || n >= 100 || n % 1 === 0 ? n.toFixed(0) : n.toFixed(1)) + " " + unit;
}

function formatDuration(ms) {
  if (ms <= 0) return "0 ms";
  if (ms < 1) return "< 1 ms";
  if (ms < 1000) return ms.toFixed(0) + " ms";
  const s = ms / 1000;
  if (s < 10) return s.toFixed(1) + " s";
  if (s < 60) return Math.floor(s) + " s";
  if (s < 3600) return Math.floor(s / 60) + " min " + Math.floor(s % 60) + " s";
  if (s < 86400) return Math.floor(s / 3600) + " h " + Math.floor((s % 3600) / 60) + " min";
  return Math.floor(s / 86400) + " d " + Math.floor((s % 86400) / 3600) + " h";
}

// Times are UTC, as in the log.
const formatClock = (at) => new Date(at).toISOString().slice(11, 19);

// formatTime adds the date if the time of day alone would seem recent. Both arguments come from the relay's clock.
function formatTime(at, now) {
  const halfDay = 12 * 3600 * 1000;
  const date = new Date(now) - new Date(at) > halfDay ? new Date(at).toISOString().slice(0, 10) + " " : "";
  return date + formatClock(at);
}
