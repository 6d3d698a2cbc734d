/** The script of the time line page: plain browser JavaScript, drawn anew for the part that is in view. */
import { placeLabels } from './time-line-layout.js';

export const timeLineScript = String.raw`
const placeLabels = ${placeLabels.toString()};
const data = JSON.parse(document.getElementById('data').textContent);
const line = document.getElementById('line');
const detail = document.getElementById('detail');
const scale = document.getElementById('scale');
const partition = document.getElementById('partition');
const nav = document.querySelector('nav');
const checked = (id) => document.getElementById(id).checked;
/** Partition 0 is the metadata, where there is such a thing. */
const partitionIds = [...new Set(data.samples.map((sample) => sample.partitionId))].sort((a, b) => a - b);
for (const id of partitionIds) partition.add(new Option('p' + id, id));
if (partitionIds.includes(data.failedPartition)) partition.value = String(data.failedPartition);
const axisWidth = 70, clusterWidth = 240, nodeWidth = 350, textLeft = 112, clientsWidth = 420;
const width = axisWidth + clusterWidth + data.nodes * nodeWidth + clientsWidth;
const left = (nodeId) => nodeId <= 0 ? axisWidth : axisWidth + clusterWidth + (nodeId - 1) * nodeWidth;
const clientsLeft = left(data.nodes + 1);
const colors = ['#14508c', '#2e7d32', '#8e24aa', '#ef6c00', '#00838f'];
const faultWords = /crash|power loss|cut|fails|full|hang|wiped|rot|pause|isolate|one-way|halves|bridge|chain|ring|deaf|mute|slow|BROKEN|jumps|drifts|damaged|stops|reopen|stop/;
/** What browsers draw of one picture. */
const heightMax = 15e6;
const endMs = Math.max(data.simulatedMs, data.failedAtMs);
const pxPerMs = () => Math.min(Math.pow(10, Number(scale.value)) / 1000 * 10, heightMax / Math.max(1, endMs));
const y = (ms) => 30 + ms * pxPerMs();
const escapeText = (text) => String(text).replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/"/g, '&quot;');
const shorten = (text, chars) => text.length > chars ? text.slice(0, chars - 1) + '…' : text;
const shown = (id) => partition.value === 'all' || id === undefined || String(id) === partition.value;
const full = (item) => (item.atMs / 1000).toFixed(6) + ' s' + (item.kind === 'message' ? ', arrives at node ' + item.nodeId : '') + ': ' + item.text;

/** The last sample of a replica holds until its next one. */
const strips = new Map();
for (const sample of data.samples) {
  const key = sample.nodeId + '/' + sample.partitionId;
  if (!strips.has(key)) strips.set(key, []);
  strips.get(key).push(sample);
}

/** What the columns tell, in the order of time; made anew when something else is to be shown. */
let items = [];
function choose() {
  const details = data.details.filter((detail) => checked(detail.kind === 'message' ? 'messages' : 'steps'));
  items = [...data.events, ...details, ...(checked('heartbeats') ? data.heartbeats : [])]
    .filter((item) => shown(item.partitionId))
    .sort((a, b) => a.order - b.order);
}

/** A scale at which the last of them have room. */
const roomyRows = 30, roomyPx = 600;
function fitScale() {
  const last = items.filter((item) => item.atMs <= data.failedAtMs).slice(-roomyRows);
  if (last.length === 0) return;
  const spanMs = Math.max(10, data.failedAtMs - last[0].atMs);
  scale.value = String(Math.min(3.5, Math.max(0, Math.log10(roomyPx / spanMs * 100))));
}

function firstFrom(list, fromMs) {
  let low = 0, high = list.length;
  while (low < high) { const middle = (low + high) >> 1; if (list[middle].atMs < fromMs) low = middle + 1; else high = middle; }
  return low;
}
const inView = (list, fromMs, toMs) => list.slice(firstFrom(list, fromMs), firstFrom(list, toMs));

function draw() {
  const topPx = window.scrollY - line.offsetTop;
  const fromMs = Math.max(0, (topPx - 400) / pxPerMs()), toMs = (topPx + window.innerHeight + 400) / pxPerMs();
  const parts = [];
  const find = document.getElementById('find').value.toLowerCase();
  for (let column = 0; column <= data.nodes + 1; column++) {
    const x = column === 0 ? axisWidth : column > data.nodes ? clientsLeft : left(column);
    const name = column === 0 ? 'cluster' : column > data.nodes ? 'clients' : 'node ' + column;
    parts.push('<line x1="' + x + '" x2="' + x + '" y1="0" y2="' + y(endMs) + '" stroke="#dde2ea"/>');
    parts.push('<text class="column" x="' + (x + 6) + '" y="' + Math.max(16, topPx + nav.offsetHeight + 16) + '">' + name + '</text>');
  }
  const stepMs = Math.max(1, Math.pow(10, Math.ceil(Math.log10(40 / pxPerMs()))));
  for (let ms = Math.floor(fromMs / stepMs) * stepMs; ms <= Math.min(toMs, endMs); ms += stepMs) {
    parts.push('<text class="axis" x="4" y="' + (y(ms) + 4) + '">' + (ms / 1000).toFixed(stepMs < 1000 ? 3 : 0) + ' s</text>');
    parts.push('<line x1="56" x2="' + width + '" y1="' + y(ms) + '" y2="' + y(ms) + '" stroke="#f0f2f6"/>');
  }
  for (const [key, samples] of strips) {
    const [nodeId, partitionId] = key.split('/').map(Number);
    if (!shown(partitionId)) continue;
    const isOnly = partition.value !== 'all' || partitionIds.length === 1;
    const slot = isOnly ? 0 : partitionIds.indexOf(partitionId);
    const x = left(nodeId) + 6 + slot * 12;
    const color = colors[partitionIds.indexOf(partitionId) % colors.length];
    let lastLabelY = -100;
    const seen = samples.slice(Math.max(0, firstFrom(samples, fromMs) - 1), firstFrom(samples, toMs));
    seen.forEach((sample, index) => {
      const untilMs = seen[index + 1] ? seen[index + 1].atMs : Math.min(endMs, toMs);
      const fill = sample.role === 'down' ? 'url(#down)' : color;
      const text = 'p' + partitionId + ' on node ' + nodeId + ': ' + sample.role + ', term ' + sample.term + ', last entry ' + sample.last + ' of term ' + sample.lastTerm + ', durable ' + sample.durable + ', commit ' + sample.commit + ', applied ' + sample.applied + ', persisted ' + sample.persisted;
      parts.push('<rect class="strip" data-text="' + text + '" x="' + x + '" y="' + y(sample.atMs) + '" width="9" height="' + (Math.max(0, untilMs - sample.atMs) * pxPerMs() + 0.5) + '" fill="' + fill + '" fill-opacity="' + (sample.role === 'follower' ? 0.25 : 1) + '"/>');
      if (isOnly && y(sample.atMs) - lastLabelY > 11) {
        lastLabelY = y(sample.atMs);
        parts.push('<text class="lsn" data-text="' + text + '" x="' + (x + 13) + '" y="' + (lastLabelY + 3) + '">' + sample.last + ':' + sample.lastTerm + '/' + sample.durable + '/' + sample.commit + '/' + sample.applied + '/' + sample.persisted + '</text>');
      }
    });
  }
  const columns = new Map();
  for (const item of inView(items, fromMs, toMs)) {
    if (!columns.has(item.nodeId)) columns.set(item.nodeId, []);
    columns.get(item.nodeId).push({ item, wanted: y(item.atMs) + 4, isAlwaysShown: item.kind === undefined });
  }
  for (const [nodeId, labels] of columns) {
    for (const row of placeLabels(labels, { gap: 11, slideMax: 44 })) {
      const x = left(nodeId) + (nodeId > 0 ? textLeft : 6);
      const chars = nodeId > 0 ? 40 : 38;
      if (row.type === 'more') {
        parts.push('<text class="more" data-text="' + escapeText(row.items.slice(0, 60).map((one) => full(one.item)).join('\n')) + '" x="' + x + '" y="' + row.at + '">+' + row.items.length + ' more</text>');
        continue;
      }
      const item = row.item.item;
      const isHit = find && item.text.toLowerCase().includes(find);
      const kind = isHit ? 'hit' : item.kind ?? (/leads partition/.test(item.text) ? 'leads' : faultWords.test(item.text) ? 'fault' : 'event');
      const text = item.kind === undefined ? shorten(item.text, chars) : '.' + String(Math.floor(item.atMs % 1000)).padStart(3, '0') + ' ' + shorten(item.text, chars + 6);
      parts.push('<line class="to" x1="' + (left(nodeId) + (nodeId > 0 ? textLeft - 14 : 0)) + '" x2="' + (x - 2) + '" y1="' + y(item.atMs) + '" y2="' + (row.at - 4) + '" stroke="' + (item.kind === undefined ? '#b9c1cf' : '#e3e7ee') + '"/>');
      parts.push('<text class="' + kind + '" data-text="' + escapeText(full(item)) + '" x="' + x + '" y="' + row.at + '">' + escapeText(text) + '</text>');
    }
  }
  if (checked('operations')) {
    for (const operation of data.operations) {
      const toOf = operation.toMs ?? endMs;
      if (toOf < fromMs || operation.fromMs > toMs) continue;
      if (!shown(operation.partition)) continue;
      const x = clientsLeft + 8 + (operation.client % 12) * 32;
      const color = operation.toMs === undefined ? '#ef6c00' : operation.outcome.startsWith('refused, without') ? '#9aa3b2' : '#2e7d32';
      const text = 'client ' + operation.client + ': ' + operation.call + ' on ' + operation.stream + ' (p' + operation.partition + ')' + (operation.node ? ' at node ' + operation.node : '') + ', ' + (operation.fromMs / 1000).toFixed(6) + ' s to ' + (operation.toMs === undefined ? '?' : (operation.toMs / 1000).toFixed(6) + ' s') + ': ' + operation.outcome;
      parts.push('<rect data-text="' + escapeText(text) + '" x="' + x + '" y="' + y(operation.fromMs) + '" width="26" height="' + Math.max(2, (toOf - operation.fromMs) * pxPerMs()) + '" fill="' + color + '" fill-opacity="0.55"' + (operation.isInConflict ? ' stroke="#c62828" stroke-width="2"' : '') + '/>');
    }
  }
  parts.push('<line x1="0" x2="' + width + '" y1="' + y(data.failedAtMs) + '" y2="' + y(data.failedAtMs) + '" stroke="#c62828" stroke-width="2"/>');
  line.innerHTML = '<svg width="' + width + '" height="' + (y(endMs) + 120) + '"><defs><pattern id="down" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><rect width="5" height="5" fill="#fdecea"/><rect width="2" height="5" fill="#c62828"/></pattern></defs>' + parts.join('') + '</svg>';
}

line.addEventListener('mouseover', (event) => { const text = event.target.dataset && event.target.dataset.text; if (text) detail.textContent = text; });
let pending = false;
const drawSoon = () => { if (!pending) { pending = true; requestAnimationFrame(() => { pending = false; draw(); }); } };
window.addEventListener('scroll', drawSoon);
window.addEventListener('resize', drawSoon);
for (const one of document.querySelectorAll('details')) one.addEventListener('toggle', drawSoon);
for (const id of ['partition', 'messages', 'steps', 'heartbeats', 'operations', 'find']) document.getElementById(id).addEventListener('input', () => { choose(); drawSoon(); });
scale.addEventListener('input', () => { const middleMs = (window.scrollY - line.offsetTop + window.innerHeight / 2) / lastScale; lastScale = pxPerMs(); draw(); window.scrollTo(0, middleMs * lastScale + line.offsetTop - window.innerHeight / 2); });
const showAt = (ms) => { draw(); window.scrollTo(0, y(ms) + line.offsetTop - window.innerHeight * 0.7); draw(); };
const toEnd = () => showAt(data.failedAtMs);
document.getElementById('end').addEventListener('click', toEnd);
document.getElementById('top').addEventListener('click', () => window.scrollTo(0, 0));
document.getElementById('moments').addEventListener('click', (event) => { const row = event.target.closest('tr[data-ms]'); if (row) showAt(Number(row.dataset.ms)); });
choose();
fitScale();
let lastScale = pxPerMs();
toEnd();
`;
