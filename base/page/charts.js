// The parts of a report's page. Its data enters the page only as text nodes, never as markup.
'use strict';

const report = JSON.parse(document.getElementById('report').textContent);
const COLORS = ['#2f7ed8', '#e08a1e', '#1f9e75', '#c2569b', '#7a67d8', '#8a8f3a'];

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
const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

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

// An axis has ticks, formats a value, and places one from 0 to 1.
const multiples = (step, highest) => Array.from({length: Math.floor(highest / step + 1e-9) + 1}, (_, i) => i * step);

function linearAxis(highest, format = String) {
  const power = 10 ** Math.floor(Math.log10((highest || 1) / 4));
  const step = [1, 2, 5, 10].map(n => n * power).find(n => highest / n <= 5);
  const end = Math.ceil(highest / step) * step || step;
  return {ticks: multiples(step, end), format, place: value => Math.max(value, 0) / end};
}

function timeAxis(seconds) {
  const step = [0.1, 0.5, 1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10800, 21600, 86400, 604800, 5184000]
    .find(n => seconds / n <= 8);
  return {ticks: multiples(step, seconds), format: duration, place: at => at / seconds};
}

// It spans the powers of ten around `values`.
function logAxis(values, format) {
  const powers = values.filter(value => value > 0).map(Math.log10);
  const low = powers.length ? Math.floor(powers.reduce((a, b) => Math.min(a, b))) : 0;
  const high = Math.ceil(powers.reduce((a, b) => Math.max(a, b), low + 1));
  const place = value => Math.max(Math.log10(value) - low, 0) / (high - low);
  return {ticks: multiples(1, high - low).map(n => 10 ** (low + n)), format, place};
}

// Each line has a name, a color, [x, y] points in the order of x, and optionally dashes and dots. It has a gap where y
// is no number. `marks` are [x, label] pairs, and `limit` is a y. It is drawn again when its width changes.
function plot({lines, x, y, marks = [], limit}) {
  const [left, top, height] = [52, 20, 150];
  const isKnown = point => typeof point?.[1] === 'number';
  const out = svg('svg', {height: top + height + 22, role: 'img', 'aria-label': lines.map(line => line.name).join(', ')});
  const draw = width => {
    const across = value => left + width * x.place(value);
    const down = value => top + height * (1 - y.place(value));
    const rule = (value, style) => svg('line', {class: style, x1: left, x2: left + width, y1: down(value), y2: down(value)});
    const label = (at, baseline, text) => svg('text', {x: at, y: baseline, 'text-anchor': 'middle'}, text);
    const apart = (places, gap) => (_, i) => !places.slice(0, i).some(other => Math.abs(other - places[i]) < gap);
    const crowded = width / x.ticks.length < 44;
    fill(out, {viewBox: `0 0 ${left + width + 22} ${top + height + 22}`}, []).replaceChildren();
    fill(out, {}, [
      y.ticks.map(value => [rule(value, ''), svg('text', {x: left - 6, y: down(value) + 4, 'text-anchor': 'end'}, y.format(value))]),
      x.ticks.filter((_, i) => !crowded || i % 2 === 0).map(value => label(across(value), top + height + 17, x.format(value))),
      limit ? rule(limit, 'step') : [],
      marks.filter(apart(marks.map(([at]) => across(at)), 14)).map(([at, text]) =>
        [svg('line', {class: 'step', x1: across(at), x2: across(at), y1: top - 4, y2: top + height}), label(across(at), top - 8, text)]),
      lines.map(({points, color, dashes = 'none', dots}) => [
        svg('path', {stroke: color, 'stroke-dasharray': dashes, d: points.map((point, n) =>
          isKnown(point) ? `${isKnown(points[n - 1]) ? 'L' : 'M'}${across(point[0])},${down(point[1])}` : '').join('')}),
        points.filter((point, n) => isKnown(point) && (dots || !(isKnown(points[n - 1]) || isKnown(points[n + 1]))))
          .map(point => svg('circle', {cx: across(point[0]), cy: down(point[1]), r: dots ? 3 : 1.5, fill: color})),
      ]),
      withTooltip(svg('rect', {x: left, y: top, width, height, fill: 'transparent'}), pointer => {
        const distance = point => Math.abs(x.place(point[0]) - pointer);
        return lines.filter(line => line.points.length).map(({name, points}) => {
          const near = points.reduce((a, b) => distance(b) < distance(a) ? b : a);
          return `${name} at ${x.format(near[0])}: ${isKnown(near) ? y.format(near[1]) : 'none'}`;
        });
      }),
    ]);
  };
  draw(506);
  new ResizeObserver(([{contentRect}]) => contentRect.width && draw(contentRect.width - left - 22)).observe(out);
  return out;
}

// A long table shows its first rows, and can be filtered.
function table(headings, rows, cellsOf, limit = 8) {
  if (!rows?.length) return null;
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

// What has no content is left out.
const card = (title, content) => content ? html('div', {class: 'card'}, title ? html('h3', {}, title) : [], content) : [];
const columns = (...cards) => cards.flat(Infinity).length ? html('div', {class: 'columns'}, cards) : [];
const section = (title, note, ...content) =>
  content.flat(Infinity).length ? html('section', {'aria-label': title}, html('h2', {}, title), html('p', {}, note), content) : [];
