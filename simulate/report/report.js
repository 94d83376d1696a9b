// Draws the report of a simulation, with base/page/charts.js.

// Those that are shown. Of a check's trials, that is one at a time.
let runs = report.runs;
const NOT_READY = '#d9534a';
const CAUSES = new Map([
  ['EvictionByEvictionAPI', 'Evicted by a drain'],
  ['DeletionByTaintManager', 'Evicted by a taint'],
  ['PreemptionByScheduler', 'Preempted'],
  ['DeletionByPodGC', 'Node deleted'],
]);

const titled = (title, run) => [title, runs.length > 1 && run.name].filter(Boolean).join(' · ');
const zoneName = zone => zone || 'no zone';

const percent = value => value === null ? 'absent' : value < 0 ? 'not ready' : `${value}%`;

// `seriesOf(run)` returns [name, points] pairs. Two runs are overlaid, the first with dashes.
function chart(seriesOf, format = String) {
  const all = runs.flatMap(run => seriesOf(run).map(([name, points]) => ({run, name, points})));
  const names = [...new Set(all.map(one => one.name))];
  const color = name => COLORS[names.indexOf(name) % COLORS.length];
  const lines = all.map(({run, name, points}, i) => ({
    name: titled(name, run),
    color: color(name),
    // Dashes also keep lines visible that coincide.
    dashes: runs.length > 1 ? (run === runs[0] ? '3 3' : 'none') : ['none', '7 3', '2 3'][i % 3],
    points: points.map((value, n) => [run.seconds * n / (points.length - 1), value]),
  }));
  const key = legend(names.map(name => [name, color(name)]));
  if (runs.length > 1) key.append(styled('muted', `dashed: ${runs[0].name}`));
  return [key, plot({
    lines,
    x: timeAxis(Math.max(...runs.map(run => run.seconds))),
    y: linearAxis(Math.max(format === percent ? 100 : 4, ...all.map(one => Math.max(...one.points))), format),
    marks: runs.at(-1).steps.map((step, i) => [step.started, i + 1]).filter(([at]) => at !== null),
  })];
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

const eachRun = (title, view) => runs.map(run => card(titled(title, run), view(run)));
const descending = (rows, key) => [...rows].sort((a, b) => b[key] - a[key]);
const timeline = names => chart(run => Object.entries(names).map(([key, name]) => [name, run.timeline[key]]));
const badge = verdict => verdict ? styled(`badge ${{PASS: 'good', FAIL: 'bad'}[verdict] ?? 'unsure'}`, verdict) : [];
const change = gain => gain > 0 ? styled('good', ' better') : gain < 0 ? styled('bad', ' worse') : [];

const abridged = names => names.length <= 3 ? names.join(', ')
  : html('details', {}, html('summary', {}, `${names.slice(0, 2).join(', ')} and ${names.length - 2} more`), names.slice(2).join(', '));

const effect = row => [
  row.downSeconds && row.fewestReady ? `${row.fewestReady} of ${row.floor} needed pods ${row.recovers ? `for ${duration(row.downSeconds)}` : 'to the end'}`
    : row.downSeconds ? (row.recovers ? `down for ${duration(row.downSeconds)}` : 'stays down') : !row.recovers && 'stays degraded',
  row.blocksDrain && 'blocks the drain', row.losesData && 'loses its local data', row.assumption && `assumes ${row.assumption}`].filter(Boolean).join(', ');

// The answer of a run, a check or a size search. A baseline of an earlier release has none.
function lead(part) {
  if (!part?.answer) return null;
  const findings = (part.causes ?? []).filter(group => !group.followUp)
    .flatMap(group => group.workloads.map(row => ({...row, why: group.title, rank: part.coverage ? 0 : Math.round(row.downSeconds)})));
  const lines = [
    grouped(descending(findings, 'rank'), row => row.name).slice(0, 3).map(rows => rows[0])
      .map(row => [html('b', {}, row.name), ' ', styled('bad', effect(row)), `. ${row.why}.`]),
    (part.expectations ?? []).map(row => [row.holds ? styled('good', 'Holds: ') : styled('bad', 'Fails: '),
      `${row.expect} (${row.implied ? 'implied; ' : ''}${row.lacks ? `the run has no ${row.lacks}` : `${row.metric} is ${row.value}`})`]),
    (part.leftOut ?? []).filter(row => row.decisive?.length)
      .map(row => [styled('unsure', 'Could change the outcome. '), `${row.why}: `, abridged(row.decisive)]),
    part.premises ?? [],
    part.coverage ? [`Judged: ${counted(part.coverage.workloads, 'workload')} and ${counted(part.coverage.services, 'Service')}. Tried: each pool's upgrade, ${counted(part.coverage.zonesTried, 'zone')}, and ${part.coverage.nodesTried} of ${counted(part.coverage.nodes, 'node')} one at a time.`] : [],
    part.coverage?.notJudged.length ? [['Not judged: ', abridged(part.coverage.notJudged.map(row => `${row.name} (${row.why})`))]] : [],
    part.cured ? [['With the cures below: ', badge(part.cured.verdict), part.cured.answer]] : [],
  ].flat();
  return [html('div', {class: 'answer'}, badge(part.verdict), part.answer),
    lines.length ? html('ul', {}, lines.map(line => html('li', {}, line))) : []];
}

const subject = row => [row.name, row.group !== row.name && row.group, row.managedBy && `Managed by ${row.managedBy}`,
  row.known && 'In the baseline', row.detail].filter(Boolean).join('\n');
const patches = commands => commands.length ? html('details', {}, html('summary', {}, 'Patches'), html('pre', {}, commands.join('\n'))) : [];

const causes = part => (part.causes ?? []).map(group => card(
  titled(group.title + (group.followUp ? ', after the other cures' : ''), part), [
    group.cure ? html('div', {class: 'cure'}, styled(group.outcome === 'verified' ? 'good' : 'unsure', group.outcome === 'no safe cure' ? 'No safe cure: ' : `Cure (${group.outcome}): `), group.cure) : [],
    table(['Workload', 'Effect', ...group.cure ? ['Worst trial'] : []], group.workloads,
      row => [subject(row), effect(row), ...(row.trials ?? []).slice(0, 1)], 5),
    patches(group.workloads.flatMap(row => row.commands ?? []))]));

// One bar for each workload and run.
function healthBars() {
  const byName = runs.map(run => new Map((run.health ?? []).map(row => [row.name, row])));
  const seconds = Math.max(...runs.map(run => run.seconds));
  const bar = (row, i) => html('div', {class: 'bar'}, (row?.spans ?? []).map(({from, state}, n) => {
    const until = row.spans[n + 1]?.from ?? runs[i].seconds;
    return html('i', {class: state, style: `left:${100 * from / seconds}%;width:${100 * (until - from) / seconds}%`,
      title: titled(`${state} from ${duration(from)} to ${duration(until)}`, runs[i])});
  }));
  const worstDown = name => Math.max(...byName.map(rows => rows.get(name)?.wentDown ? rows.get(name).downSeconds : 0));
  const names = [...new Set(byName.flatMap(rows => [...rows.keys()]))].sort((a, b) => worstDown(b) - worstDown(a));
  const bars = table(['Workload', `From 0s to ${duration(seconds)}`, 'Down'], names, name => {
    const rows = byName.map(one => one.get(name));
    const down = rows.map(row => !row?.downSeconds ? '–' : row.wentDown ? duration(row.downSeconds) : 'already');
    const gain = Math.round(rows[0]?.downSeconds - rows.at(-1)?.downSeconds);
    return [name, html('div', {}, rows.map(bar)), html('span', {}, [...new Set(down)].join(' → '), change(gain))];
  }, 12);
  return bars && [legend(['healthy', 'degraded', 'down'].map(state => [state, `var(--${state})`])), html('div', {class: 'bars'}, bars)];
}

function tile([name, title]) {
  const format = name.endsWith('Seconds') ? duration : value => value.toLocaleString('en');
  const values = runs.map(run => run.summary[name]);
  if (!values.some(Boolean)) return [];
  const texts = [...new Set(values.map(value => value === undefined ? '?' : format(value)))];
  const gain = texts.length > 1 ? (values[1] - values[0]) * report.better[name] : 0;
  return html('div', {}, html('b', {}, texts.join(' → ')), styled('muted', title), change(gain));
}

function utilization() {
  const zones = runs.flatMap(run => run.zones);
  const peak = resource => Math.max(...zones.map(zone => Math.max(...zone.requested[resource] ?? [0])));
  const resources = [...new Set(zones.flatMap(zone => Object.keys(zone.requested)))].sort((a, b) => peak(b) - peak(a));
  const choice = html('select', {'aria-label': 'Resource'}, resources.map(name => html('option', {}, name)));
  const byZone = run => run.zones.filter(zone => zone.requested[choice.value])
    .map(zone => [zoneName(zone.name), zone.requested[choice.value]]);
  const content = html('div', {});
  choice.onchange = () => content.replaceChildren(
    columns(eachRun('By node', run => heatMap(run, choice.value)), card('By zone', chart(byZone, percent))));
  choice.onchange();
  return section('Utilization', ['Requests for ', choice, ' as a share of what ready nodes can allocate.'], content);
}

const took = row => row.finished === null ? styled('bad', 'not finished') : tight(duration(row.finished - row.started));
const steps = run => table(['#', 'Start', 'Step', 'Took'], [...run.steps.entries()], ([i, step]) => [
  i + 1, step.started === null ? '–' : tight(duration(step.started)), [`${step.title}\n`, abridged(step.blocked)], took(step)]);
const rollouts = run => table(['Start', 'Workload', 'Took'], run.rollouts, row => [duration(row.started), row.name, took(row)]);
const pools = run => table(['Pool', 'Nodes at the end', 'Most nodes', 'Node-hours', 'Cost'], run.pools,
  row => [row.name, row.nodes, row.peakNodes, row.nodeHours, row.cost ?? '–']);
const belowMinimum = run => table(['Name', 'For', 'Fewest ready'],
  descending(run.workloads.filter(row => row.wasUnavailable), 'unavailableSeconds'),
  row => [`${row.kind} ${row.name}`, tight(duration(row.unavailableSeconds)), row.fewestReady]);

function grouped(rows, keyOf) {
  const groups = new Map();
  for (const row of rows) {
    if (!groups.has(keyOf(row))) groups.set(keyOf(row), []);
    groups.get(keyOf(row)).push(row);
  }
  return [...groups.values()];
}

// The scheduler's messages that differ only in their numbers are one reason.
const reason = wait => wait.reasons.at(-1).message.split(' preemption: ')[0];
const waits = run => table(['Why', 'Pods', 'Longest', 'Still pending'],
  grouped(descending(run.waits, 'seconds'), wait => reason(wait).replace(/\d+/g, '')), rows => [
    reason(rows[0]), abridged(rows.map(row => row.pod)), tight(duration(rows[0].seconds)),
    rows.filter(row => row.outcome === 'pending').length]);

const disruptions = run => table(['From', 'Node', 'Cause', 'Pods'], grouped(run.disruptions, row => row.node + row.reason),
  rows => [tight(duration(rows[0].at)), rows[0].node, CAUSES.get(rows[0].reason) ?? rows[0].reason, abridged(rows.map(row => row.pod))]);

const details = () => [
  section('Workloads', 'A workload is down while none of its pods is ready on a running node.', card('', healthBars())),
  report.check ? [] : section('Causes', 'Why workloads went down, did not recover, or blocked a drain.', columns(runs.map(causes))),
  section('Timelines', 'The numbers mark the steps. Each point is the worst value since the one before.',
    columns(card('Pods', timeline({readyPods: 'Ready', pendingPods: 'Waiting or starting'})),
      card('Nodes', timeline({readyNodes: 'Ready', busyNodes: 'In use'})),
      eachRun('Steps', steps), eachRun('Rollouts', rollouts), eachRun('Pools', pools))),
  utilization(),
  section('Figures', runs.map(run => html('div', {}, titled(`${duration(run.seconds)} simulated · seed ${run.seed} · trace ${run.traceHash}`, run))),
    html('div', {class: 'card tiles'}, Object.entries(report.metrics).map(tile))),
  section('Details', 'As the control plane reports them.',
    columns(eachRun('Pods that waited', waits), eachRun('Disruptions', disruptions), eachRun('Below their minimum', belowMinimum),
      eachRun('Warnings', run => table(['Object', 'Message'], run.warnings, row => [row.object, row.message])))),
  section('Left out or assumed', 'Where the simulation differs from the cluster.',
    columns(eachRun('', run => table(['What', 'Names'], run.leftOut, row => [row.why, abridged(row.names)], 20)))),
];

// It opens with the worst trial.
function checkPage() {
  const trials = [...report.runs].sort((a, b) => b.summary.maxDownSeconds * b.summary.downWorkloads - a.summary.maxDownSeconds * a.summary.downWorkloads);
  const choice = html('select', {'aria-label': 'Trial'}, trials.map(run => html('option', {}, `${run.verdict}: ${run.name}`)));
  const content = html('div', {});
  choice.onchange = () => {
    runs = [trials[choice.selectedIndex]];
    content.replaceChildren(html('div', {}, card('', runs[0].answer), details()));
  };
  choice.onchange();
  return [card('', lead(report.check)),
    section('Causes', 'A cure is verified if its workloads have no finding when all trials run again with all cures.', columns(causes(report.check))),
    section('Notes', 'These do not affect the verdict.', columns(causes({causes: report.check.notes}))),
    section('Trial', choice, content)];
}

document.title = report.check ? 'Cluster check' : runs.map(run => run.name).join(' vs. ');
fill(document.querySelector('main'), {}, [
  html('h1', {}, document.title),
  report.check ? checkPage() : [columns(card('', lead(report.size)), eachRun('', lead)), details()],
]);
