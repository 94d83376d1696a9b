// Starts the API server for `node --test`, with @kubernetes/client-node. See docs/envtest.md.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as k8s from '@kubernetes/client-node';

const freePort = () => new Promise((done) => {
  const server = createServer().listen(0, '127.0.0.1', () => {
    const { port } = server.address();
    server.close(() => done(port));
  });
});

const config = new k8s.KubeConfig();
const programs = [];

before(async () => {
  const dir = mkdtempSync('/tmp/control-plane-');
  const store = `http://127.0.0.1:${await freePort()}`;
  const port = await freePort();
  writeFileSync(`${dir}/tokens`, 'secret,admin,1,system:masters\n');
  const start = (name, ...flags) =>
    programs.unshift(spawn(`${process.env.KUBEBUILDER_ASSETS}/${name}`, flags, { stdio: 'ignore' }));
  start('etcd', `--data-dir=${dir}/data`, `--listen-client-urls=${store}`,
    '--listen-peer-urls=http://127.0.0.1:0', '--unsafe-no-fsync');
  start('kube-apiserver', `--etcd-servers=${store}`, `--secure-port=${port}`, `--cert-dir=${dir}`,
    `--token-auth-file=${dir}/tokens`, '--disable-admission-plugins=ServiceAccount');
  config.loadFromClusterAndUser(
    { name: 'test', server: `https://127.0.0.1:${port}`, caFile: `${dir}/apiserver.crt` },
    { name: 'admin', token: 'secret' });
  const core = config.makeApiClient(k8s.CoreV1Api);
  while (!await core.readNamespace({ name: 'default' }).catch(() => false)) await sleep(20);
});

after(() => programs.forEach((program) => program.kill()));

test('a config map', async () => {
  const core = config.makeApiClient(k8s.CoreV1Api);
  await core.createNamespacedConfigMap(
    { namespace: 'default', body: { metadata: { name: 'colours' }, data: { sky: 'blue' } } });
  const { data } = await core.readNamespacedConfigMap({ namespace: 'default', name: 'colours' });
  assert.deepEqual(data, { sky: 'blue' });
});
