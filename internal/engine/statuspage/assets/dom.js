// Writing to the page. Text goes in as text and never as markup, because topics and ids come from a database.

const byId = (id) => document.getElementById(id);

function element(tag, text, className) {
  const node = document.createElement(tag);
  if (text !== undefined) node.textContent = text;
  if (className) node.className = className;
  return node;
}

// figureCell has the heading of its column, which a narrow window shows above the figure.
function figureCell(label, text, className = "n") {
  const cell = element("td", text, className);
  cell.dataset.label = label;
  return cell;
}

function timeElement(at, now) {
  const node = element("time", formatTime(at, now));
  node.dateTime = node.title = new Date(at).toISOString();
  return node;
}

function placeholderRow(text, columns) {
  const row = element("tr", undefined, "none"), cell = element("td", text);
  cell.colSpan = columns;
  row.append(cell);
  return row;
}

// A drag has selected nothing yet while the button has only been pressed, but replacing the text would end it too.
let pressedNode = null;
document.addEventListener("pointerdown", (event) => (pressedNode = event.button === 0 ? event.target : null));
for (const type of ["pointerup", "pointercancel", "blur"]) window.addEventListener(type, () => (pressedNode = null));

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape" || event.key === "Tab") getSelection().removeAllRanges();
});

function isSelected(node) {
  const selection = getSelection();
  // A selection of the whole page survives updates, and holding it would leave old figures under a current headline.
  if (selection.containsNode(byId("title"), true) && selection.containsNode(byId("lag"), true)) return false;
  return node.contains(pressedNode) || (!selection.isCollapsed && selection.containsNode(node, true));
}

// update changes an outdated node, unless the user has selected text in it. The style sheet marks such a node as old.
function update(node, outdated, change) {
  const held = outdated && isSelected(node);
  node.toggleAttribute("data-held", held);
  if (outdated && !held) change();
}

// overwriteText is for text that must never be old, even if it is selected.
function overwriteText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

const setText = (node, text) => update(node, node.textContent !== text, () => (node.textContent = text));

function setChildren(node, children) {
  const same = children.length === node.children.length && children.every((child, i) => child.isEqualNode(node.children[i]));
  update(node, !same, () => node.replaceChildren(...children));
}
