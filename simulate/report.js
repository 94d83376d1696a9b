// Draws the report. Its data enters the page only as text nodes, never as markup.
'use strict';

const {metrics, runs} = JSON.parse(document.getElementById('report').textContent);
const COLORS = ['#2f7ed8', '#e08a1e', '#1f9e75', '#c2569b', '#7a67d8', '#8a8f3a'];
const NOT_READY = '#d9534a';
const CAUSES = new Map([
  ['EvictionByEvictionAPI', 'Evicted by a drain'],
  ['DeletionByTaintManager', 'Evicted by a taint'],
  ['PreemptionByScheduler', 'Preempted'],
  ['DeletionByPodGC', 'Node deleted'],
]);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  for (const child of children.flat(Infinity)) element.append(child);
  return element;
}
const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
const styled = (style, text) => html('span', {class: style}, text);
const tight = text => styled('tight', text);
const zoneName = zone => zone || 'no zone';

function duration(seconds) {
  if (seconds < 10) return `${Math.round(seconds * 10) / 10}s`;
  const whole = Math.round(seconds);
  return [[Math.floor(whole / 3600), 'h'], [Math.floor(whole / 60) % 60, 'm'], [whole % 60, 's']]
    .filter(([amount]) => amount).flat().join('');
}

// `describe` gets the pointer's position as fractions of the element, and returns the lines to show.
function withTooltip(element, describe) {
  const tip = document.getElementById('tip');
  element.onpointermove = event => {
    const box = element.getBoundingClientRect();
    const fraction = (offset, size) => Math.min(Math.max(offset / size, 0), 0.99999);
    tip.textContent = describe(fraction(event.x - box.x, box.width), fraction(event.y - box.y, box.height)).join('\n');
    tip.hidden = false;
    tip.style.left = `${Math.min(event.x + 14, innerWidth - tip.offsetWidth - 20)}px`;
    tip.style.top = `${event.y + 14}px`;
  };
  element.onpointerleave = () => { tip.hidden = true; };
  return element;
}

const legend = entries => html('div', {class: 'legend'},
  entries.map(([name, color]) => html('span', {}, html('i', {style: `background:${color}`}), name)));

const percent = value => value === null ? 'absent' : value < 0 ? 'not ready' : `${value}%`;

// `seriesOf(run)` returns [name, points] pairs. All runs share the vertical scale.
function chart(run, seriesOf, format = String) {
  const [left, top, width, height] = [42, 20, 520, 150];
  const series = seriesOf(run);
  const highest = Math.max(format === percent ? 100 : 4, ...runs.flatMap(seriesOf).map(([, p]) => Math.max(...p)));
  const power = 10 ** Math.floor(Math.log10(highest / 4));
  const yStep = [1, 2, 5, 10].map(n => n * power).find(n => highest / n <= 5);
  const yMax = Math.ceil(highest / yStep) * yStep;
  const xStep = [1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10800, 21600, 86400, 604800, 5184000]
    .find(n => run.seconds / n <= 8);
  const x = seconds => left + width * seconds / run.seconds;
  const y = value => top + height * (1 - value / yMax);
  const color = i => COLORS[i % COLORS.length];

  const plot = svg('svg', {viewBox: '0 0 580 192', role: 'img', 'aria-label': series.map(([name]) => name).join(', ')});
  for (let value = 0; value <= yMax; value += yStep) {
    plot.append(svg('line', {x1: left, x2: left + width, y1: y(value), y2: y(value)}),
      svg('text', {x: left - 6, y: y(value) + 4, 'text-anchor': 'end'}, format(value)));
  }
  for (let at = 0; at <= run.seconds; at += xStep) {
    plot.append(svg('text', {x: x(at), y: top + height + 17, 'text-anchor': 'middle'}, duration(at)));
  }
  const labeled = [];
  run.steps.forEach((step, i) => {
    const at = x(step.started);
    if (step.started === null || labeled.some(other => Math.abs(other - at) < 14)) return;
    labeled.push(at);
    plot.append(svg('line', {class: 'step', x1: at, x2: at, y1: top - 4, y2: top + height}),
      svg('text', {x: at, y: top - 8, 'text-anchor': 'middle'}, i + 1));
  });
  series.forEach(([, points], i) => {
    const known = n => points[n] !== null && points[n] >= 0;
    const d = points.map((value, n) =>
      known(n) ? `${known(n - 1) ? 'L' : 'M'}${left + width * n / (points.length - 1)},${y(value)}` : '').join('');
    // Dashes keep lines visible that coincide.
    plot.append(svg('path', {d, stroke: color(i), 'stroke-dasharray': ['none', '7 3', '2 3'][i % 3]}));
  });
  const last = run.timeline.readyPods.length - 1;
  plot.append(withTooltip(svg('rect', {x: left, y: top, width, height, fill: 'transparent'}), across => {
    const n = Math.round(across * last);
    return [duration(run.seconds * n / last), ...series.map(([name, points]) => `${name}: ${format(points[n])}`)];
  }));
  return [legend(series.map(([name], i) => [name, color(i)])), plot];
}

// One row of pixels for each node, grouped by zone.
function heatMap(run, resource) {
  const shade = value => value < 0 ? NOT_READY : `rgba(47,126,216,${0.08 + value * 0.0092})`;
  const all = run.nodes.filter(node => node.requested[resource])
    .sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
  const rowHeight = Math.min(Math.max(160 / all.length, 0.5), 16);
  const groups = [...new Set(all.map(node => node.zone))].sort().map(zone => {
    const nodes = all.filter(node => node.zone === zone);
    const width = nodes[0].requested[resource].length;
    const canvas = html('canvas', {width, height: nodes.length, style: `height:${nodes.length * rowHeight}px`});
    const pen = canvas.getContext('2d');
    nodes.forEach((node, row) => node.requested[resource].forEach((value, column) => {
      pen.fillStyle = shade(value);
      if (value !== null) pen.fillRect(column, row, 1, 1);
    }));
    return [html('span', {}, zoneName(zone)), withTooltip(canvas, (across, down) => {
      const [node, n] = [nodes[Math.floor(down * nodes.length)], Math.floor(across * width)];
      return [node.name, `${duration(run.seconds * n / (width - 1))}: ${percent(node.requested[resource][n])}`];
    })];
  });
  const axis = html('div', {}, [0, 1, 2, 3, 4].map(n => html('span', {}, duration(run.seconds * n / 4))));
  return [legend([0, 50, 100, -1].map(value => [percent(value), shade(value)])),
    html('div', {class: 'heat'}, groups, axis)];
}

// A long table shows its first rows, and can be filtered.
function table(headings, rows, cellsOf) {
  if (!rows.length) return html('p', {}, 'None.');
  let limit = 8;
  const body = html('tbody', {});
  const filter = html('input', {type: 'search', placeholder: `Filter ${rows.length} rows`, 'aria-label': 'Filter'});
  const more = html('button', {});
  const draw = () => {
    const wanted = filter.value.toLowerCase();
    const matches = row => cellsOf(row).some(cell => `${cell.textContent ?? cell}`.toLowerCase().includes(wanted));
    const found = wanted ? rows.filter(matches) : rows;
    body.replaceChildren(
      ...found.slice(0, limit).map(row => html('tr', {}, cellsOf(row).map(cell => html('td', {}, cell)))));
    more.hidden = found.length <= limit;
    more.textContent = `Show more (${found.length - limit} left)`;
  };
  filter.hidden = rows.length <= limit;
  filter.oninput = draw;
  more.onclick = () => { limit *= 5; draw(); };
  draw();
  const head = html('thead', {}, html('tr', {}, headings.map(text => html('th', {}, text))));
  return [filter, html('table', {}, head, body), more];
}

// `views` maps titles to functions that draw one run. Two runs stand side by side; otherwise two views do.
function cards(views) {
  const all = Object.entries(views).flatMap(([title, view]) => runs.map(run => {
    const heading = [title, runs.length > 1 && run.name].filter(Boolean).join(' · ');
    return html('div', {class: 'card'}, heading ? html('h3', {}, heading) : [], view(run));
  }));
  return all.flatMap((card, i) => i % 2 ? [] : html('div', {class: 'columns'}, all.slice(i, i + 2)));
}

const section = (title, note, ...content) => html('section', {}, html('h2', {}, title), html('p', {}, note), content);
const descending = (rows, key) => [...rows].sort((a, b) => b[key] - a[key]);
const timeline = names => run =>
  chart(run, any => Object.entries(names).map(([key, name]) => [name, any.timeline[key]]));

function tile([name, title]) {
  const format = name.endsWith('Seconds') ? duration : value => value.toLocaleString('en');
  const values = [...new Set(runs.map(run => format(run.summary[name])))];
  const notable = runs.length > 1 ? values.length > 1 : runs[0].summary[name] > 0;
  return html('div', {}, html('b', {class: notable ? '' : 'muted'}, values.join(' → ')), styled('muted', title));
}

function utilization() {
  const resources = new Set(runs.flatMap(run => run.zones).flatMap(zone => Object.keys(zone.requested)));
  const choice = html('select', {'aria-label': 'Resource'}, [...resources].map(name => html('option', {}, name)));
  const byZone = run => run.zones.filter(zone => zone.requested[choice.value])
    .map(zone => [zoneName(zone.name), zone.requested[choice.value]]);
  const content = html('div', {});
  choice.onchange = () => content.replaceChildren(...cards({
    'By zone': run => chart(run, byZone, percent),
    'By node': run => heatMap(run, choice.value),
  }));
  choice.onchange();
  return section('Utilization', ['Requests for ', choice, ' as a share of what ready nodes can allocate.'], content);
}

const steps = run => table(['#', 'Start', 'Step', 'Took'], [...run.steps.entries()], ([i, step]) => [
  i + 1, step.started === null ? '–' : duration(step.started), [step.title, ...step.blocked].join('\n'),
  step.finished === null ? styled('bad', 'not finished') : duration(step.finished - step.started)]);

const expectations = run => table(['Result', 'Expectation', 'Found'], run.expectations, row => [
  row.holds ? styled('good', 'PASS') : styled('bad', 'FAIL'), row.expect, `${row.metric} is ${row.value}`]);

const workloads = run => table(['Name', 'Kind', 'Unavailable', 'Fewest ready', 'Ready / wanted at the end'],
  descending(run.workloads, 'unavailableSeconds'), row => [
    row.name, row.kind, row.wasUnavailable ? styled('bad', duration(row.unavailableSeconds)) : styled('good', 'never'),
    row.fewestReady, `${row.ready} / ${row.desired}`]);

// Why preemption did not help appears on hover.
const reason = ({at, message}) =>
  html('div', {title: message}, styled('muted', `${duration(at)} `), message.split(' preemption: ')[0]);

const waits = run => table(['Pod', 'Waited', 'Then', 'Why'], descending(run.waits, 'seconds'), row => [
  tight(row.pod), duration(row.seconds),
  row.outcome === 'pending' ? styled('bad tight', 'still pending') : tight(row.node || row.outcome),
  html('div', {}, row.reasons.map(reason))]);

const disruptions = run => table(['At', 'Pod', 'Node', 'Cause'], run.disruptions,
  row => [duration(row.at), row.pod, tight(row.node), tight(CAUSES.get(row.reason) ?? row.reason)]);

document.title = runs.map(run => run.name).join(' vs. ');
fill(document.querySelector('main'), {}, [
  html('h1', {}, document.title),
  html('p', {}, runs.map(run =>
    html('div', {}, `${duration(run.seconds)} simulated by Coxswain · seed ${run.seed} · trace ${run.traceHash}`))),
  html('div', {class: 'card tiles'}, Object.entries(metrics).map(tile)),
  section('Scenario', 'The numbers above the charts mark the steps.', cards({Steps: steps, Expectations: expectations})),
  section('Timelines', 'Each point shows the fewest ready and the most pending pods since the point before.', cards({
    Pods: timeline({readyPods: 'Ready', pendingPods: 'Pending'}),
    Nodes: timeline({readyNodes: 'Ready', busyNodes: 'In use'}),
  })),
  utilization(),
  section('Availability', 'As the control plane reports it.', cards({'': workloads})),
  section('Disruptions', 'Pods that were evicted, preempted, or lost with their node.', cards({
    Total: run => run.disruptions.length
      ? timeline({evictedPods: 'Evicted', preemptedPods: 'Preempted', lostPods: 'Lost'})(run) : html('p', {}, 'None.'),
    Pods: disruptions,
  })),
  section('Pods that waited', 'With the scheduler’s reasons, longest wait first.', cards({'': waits})),
  section('Caveats', 'The controllers’ warnings, and the parts of the input that were not simulated.', cards({
    Warnings: run => table(['Last', 'Object', 'Message'], run.warnings, row => [duration(row.at), row.object, row.message]),
    'Left out': run => table(['What', 'Names'], run.leftOut, row => [row.why, row.names.join(', ')]),
  })),
]);
