// A cluster for each test: coxctl cluster run --manifests manifests.yaml -- node --test
import { execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { test } from 'node:test';

// Returns a kubeconfig's path, for kubectl or KubeConfig.loadFromFile().
async function clone(t) {
  const cluster = spawn('coxctl', ['cluster', 'run', '--until-eof', '--from', process.env.COXCTL_CLUSTER_DIR],
    { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => cluster.stdin.end());
  for await (const path of createInterface(cluster.stdout)) return path;
  throw new Error('the cluster did not start');
}

for (const name of ['first', 'second']) {
  test(`the ${name} test deletes its own ConfigMap`, async (t) => {
    execFileSync('kubectl', ['--kubeconfig', await clone(t), 'delete', 'configmap/colors']);
  });
}
