// Draws the report of `coxctl bench`, with base/page/charts.js.

const {targets} = report;
const number = value => value.toLocaleString('en', value < 100 ? {maximumSignificantDigits: 3} : {maximumFractionDigits: 0});
const compact = value => value.toLocaleString('en', {notation: 'compact', maximumSignificantDigits: 3});
const perSecond = value => `${compact(value)}/s`;
const millis = value => value >= 1000 ? `${number(value / 1000)} s` : `${number(value)} ms`;
const letter = target => targets.length > 1 ? `${'AB'[targets.indexOf(target)]}: ` : '';
const color = target => COLORS[targets.indexOf(target)];
const errorsOf = row => Object.values(row.errors).reduce((sum, {count}) => sum + count, 0);
const loadOf = row => row.target_per_second ? `${number(row.target_per_second)}/s` : counted(row.clients, 'client');
const rowsOf = (target, workload) => target.rows.filter(row => row.workload === workload.name);
const figures = (headings, rows) => html('div', {class: 'figures'}, table(headings, rows, cells => cells, 24) ?? []);
const highestOf = lines => Math.max(0, ...lines.flatMap(line => line.points.map(point => point[1])));
const latencyAxis = (lines, ...more) => logAxis([...lines.flatMap(line => line.points.map(point => point[1])), ...more], millis);

// `shown` has one [target, row] pair for each target, so that they share the axes.
const keyOf = (shown, note) => fill(legend(shown.map(([target, row]) =>
  [`${letter(target)}${target.name}, ${loadOf(row)}`, color(target)])), {}, [styled('muted', note)]);
const overTime = (row, values) => values.map((value, i) => [(i + 0.5) * row.series.interval_seconds, value]);
const axisOfTime = shown => timeAxis(Math.max(0.1, ...shown.map(([, {series}]) => series.count.length * series.interval_seconds)));

function rateOverTime(shown) {
  const lines = shown.flatMap(([target, row]) => {
    // The last interval is incomplete.
    const rates = counts => overTime(row, counts.slice(0, Math.max(1, counts.length - 1)).map(n => n / row.series.interval_seconds));
    return [{name: `${letter(target)}rate`, color: color(target), points: rates(row.series.count)},
      ...errorsOf(row) ? [{name: `${letter(target)}errors`, color: color(target), dashes: '2 3', points: rates(row.series.errors)}] : []];
  });
  const note = shown.some(([, row]) => errorsOf(row)) ? 'dotted: errors' : '';
  return [keyOf(shown, note), plot({lines, x: axisOfTime(shown), y: linearAxis(highestOf(lines), perSecond)})];
}

function latencyOverTime(shown) {
  const lines = shown.flatMap(([target, row]) => [['P99', 'p99_ms', 'none'], ['P50', 'p50_ms', '2 3']].map(([name, key, dashes]) =>
    ({name: letter(target) + name, color: color(target), dashes, points: overTime(row, row.series[key])})));
  return [keyOf(shown, 'solid: P99; dotted: P50'), plot({lines, x: axisOfTime(shown), y: latencyAxis(lines)})];
}

// Each further nine of a percentile takes the same width. An x is one in how many samples is slower.
function latencyByPercentile(shown) {
  const lines = shown.map(([target, {histogram}]) => {
    const all = histogram.reduce((sum, [, count]) => sum + count, 0);
    let left = all;
    const points = histogram.flatMap(([latency, count]) => [[all / left, latency], [all / Math.max(left -= count, 1), latency]]);
    return {name: letter(target) + target.name, color: color(target), points};
  });
  const percentile = oneIn => `${+(100 - 100 / oneIn).toFixed(Math.max(0, Math.ceil(Math.log10(oneIn) - 1e-9) - 2))}%`;
  const x = logAxis([1, ...lines.flatMap(line => line.points.slice(-1).map(point => point[0]))], percentile);
  return [keyOf(shown, ''), plot({lines, x, y: latencyAxis(lines)})];
}

// A closed loop chooses its own rate, so it is left out if there are others.
function latencyAgainstRate(workload) {
  const isScheduled = targets.some(target => rowsOf(target, workload).some(row => row.target_per_second));
  const lines = targets.flatMap(target => [['P99', 'p99', 'none'], ['P50', 'p50', '2 3']].map(([name, key, dashes]) => ({
    name: letter(target) + name, color: color(target), dashes, dots: true,
    points: rowsOf(target, workload).filter(row => row.count && (row.target_per_second || !isScheduled))
      .map(row => [row.per_second, row.latency_ms[key]]).sort((a, b) => a[0] - b[0]),
  })));
  const x = linearAxis(Math.max(0, ...lines.flatMap(line => line.points.map(point => point[0]))), perSecond);
  const key = legend(targets.map(target => [letter(target) + target.name, color(target)]));
  return [fill(key, {}, [styled('muted', 'solid: P99; dotted: P50')]),
    plot({lines, x, y: latencyAxis(lines, report.p99_ms), limit: report.p99_ms})];
}

// The rows that are drawn together, by a title. In a search, each target has its own rates.
function choicesOf(workload) {
  const pairs = pick => targets.map(target => [target, pick(rowsOf(target, workload), target)]).filter(([, row]) => row);
  if (!report.p99_ms) return rowsOf(targets[0], workload).map((row, i) => [loadOf(row), pairs(rows => rows[i])]).reverse();
  const steps = Math.max(...targets.map(target => rowsOf(target, workload).length));
  const best = pairs((rows, target) => rows.find(row => row.target_per_second === target.searches[workload.name]?.highest_target_per_second));
  return [...best.length ? [['The highest rate that holds', best]] : [],
    ...Array.from({length: steps}, (_, i) => [i ? `Step ${i}` : 'The peak', pairs(rows => rows[i])])];
}

function workloadSection(workload) {
  const choices = choicesOf(workload);
  if (!choices.length) return [];
  const choice = html('select', {'aria-label': 'Row'}, choices.map(([title]) => html('option', {}, title)));
  const charts = html('div', {});
  choice.onchange = () => {
    const shown = choices[choice.selectedIndex][1];
    charts.replaceChildren(columns(card('Rate over time', rateOverTime(shown)), card('Latency over time', latencyOverTime(shown)),
      card('Latency by percentile', latencyByPercentile(shown)), card('Latency against rate', latencyAgainstRate(workload))));
  };
  choice.onchange();
  const about = [workload.mix, workload.keys && `${number(workload.keys)} keys`, workload.distribution, `values of ${number(workload.value_bytes)} bytes`,
    workload.batch > 1 && `batches of ${workload.batch}`, workload.watchers && counted(workload.watchers, 'watcher'),
    counted(workload.connections, 'connection'), workload.serializable && 'serializable'];
  return section(workload.name, about.filter(Boolean).join(' · '), choice, charts);
}

function highestRates() {
  const rows = Object.keys(targets[0].searches).map(name => {
    const searches = targets.map(target => target.searches[name] ?? {});
    const [a, b] = searches.map(search => search.highest_target_per_second);
    const cells = searches.map(({highest_target_per_second: rate, finished}) =>
      rate ? `${finished ? '' : 'at least '}${number(rate)}` : finished ? 'none' : 'unknown');
    return [name, ...cells, ...targets.length > 1 ? [b && searches.every(search => search.finished) ? (a / b).toFixed(2) : ''] : []];
  });
  return card(`The highest rate with a P99 of ${millis(report.p99_ms)} or less`,
    figures(['Workload', ...targets.map(target => `${letter(target)}operations/s`), ...targets.length > 1 ? ['A/B'] : []], rows));
}

const allRows = target => card(letter(target) + target.name, figures(
  ['Workload', 'Load', 'Rate/s', 'P50 ms', 'P99 ms', 'Max ms', 'CPU µs', 'Errors', ...report.p99_ms ? ['Holds'] : []],
  target.rows.map(row => [row.workload, loadOf(row), number(row.per_second), ...['p50', 'p99', 'max'].map(key => number(row.latency_ms[key])),
    'server_cpu_us' in row ? number(row.server_cpu_us) : '', errorsOf(row) ? styled('bad', number(errorsOf(row))) : '0',
    ...report.p99_ms ? ['holds' in row ? (row.holds ? styled('good', 'yes') : 'no') : ''] : []])));

const conditions = () => card('Conditions', html('ul', {}, [
  ...targets.map(target => letter(target) + [target.name, target.version && `version ${target.version}`,
    target.members && counted(target.members, 'member'), `${target.tls ? 'with' : 'without'} TLS`].filter(Boolean).join(', ')),
  `The load came from ${counted(Math.max(...targets[0].rows.map(row => row.threads)), 'thread')} of coxctl ${report.coxctl_version}, ` +
    `on a machine with ${counted(report.client_cores, 'core')}.`,
  `It began at ${new Date(report.started_at * 1000).toISOString().replace('.000', '')}. Each latency counts from when its request was due.`,
].map(line => html('li', {}, line))));

document.title = `Benchmark of ${targets.map(target => target.name).join(' and ')}`;
fill(document.querySelector('main'), {}, [
  html('h1', {}, document.title),
  columns(report.p99_ms ? highestRates() : targets.map(allRows), conditions()),
  report.workloads.map(workloadSection),
  section('Steps', '', report.p99_ms ? columns(targets.map(allRows)) : []),
  section('Notes', '', report.notes.length ? card('', html('ul', {}, report.notes.map(note => html('li', {}, note)))) : []),
]);
