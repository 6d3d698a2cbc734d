/** A whole Kubernetes on one node, in the namespaces of isolation.ts. It ends with them. */
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { run } from '../../containers/commands.js';
import { serviceNetwork, startControlPlane } from '../support/control-plane.js';
import type { ControlPlane } from '../support/control-plane.js';
import { Daemons } from '../support/daemons.js';
import { programOf } from '../support/programs.js';
import { serveDns } from './dns.js';
import { sandboxImage } from './images.js';

export const node = { name: 'worker', zone: 'north-1', address: '10.77.0.1' };
export const s3 = { port: 9000, bucket: 'snapshots', key: 'logboom', secret: 'not-a-secret-but-a-key' };

const podNetwork = '10.77.0.0/24';
const bridge = 'pods';
const runtimeSocket = '/run/containerd/containerd.sock';
/** Each is used once, so that a new claim is empty. */
const volumeCount = 30;

export async function startCluster(directory: string, images: string): Promise<ControlPlane> {
  const write = (name: string, content: string | object): string => {
    const file = path.join(directory, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
    return file;
  };
  await makeNetwork();
  const plane = await startControlPlane(directory, node.address);
  await serveDns(node.address, (resource) => plane.get(resource));
  const daemons = new Daemons(directory);
  const exists = (resource: string) => async (): Promise<boolean> => (await plane.get(resource)) !== undefined;
  const atOnce = async (): Promise<boolean> => true;
  const kubeconfig = `--kubeconfig=${plane.kubeconfig}`;

  const controller = [kubeconfig, '--leader-elect=false', '--secure-port=0'];
  await daemons.start([programOf('kubenode', 'kube-scheduler'), ...controller], atOnce);
  await daemons.start(
    [
      ...[programOf('kubenode', 'kube-controller-manager'), ...controller],
      ...[`--root-ca-file=${plane.caFile}`, `--flex-volume-plugin-dir=${directory}/volume-plugins`],
    ],
    exists('/api/v1/namespaces/default/serviceaccounts/default'),
  );

  write('cni/pods.conflist', {
    cniVersion: '1.0.0',
    name: 'pods',
    plugins: [
      {
        ...{ type: 'bridge', bridge, hairpinMode: true },
        ipam: { type: 'host-local', subnet: podNetwork, gateway: node.address, routes: [{ dst: '0.0.0.0/0' }] },
      },
    ],
  });
  mkdirSync(`${directory}/cni-plugins`);
  for (const plugin of ['bridge', 'host-local', 'loopback'])
    symlinkSync(programOf('kubenode', plugin), `${directory}/cni-plugins/${plugin}`);
  const runtime = ['containerd', '--config', write('containerd.toml', containerdSettings(directory))];
  await daemons.start(runtime, async () => existsSync(runtimeSocket));
  await run(['ctr', '--address', runtimeSocket, '--namespace', 'k8s.io', 'images', 'import', images], {
    timeoutMs: 600_000,
  });

  await daemons.start(
    [
      ...[programOf('kubenode', 'kubelet'), kubeconfig, `--config=${write('kubelet.json', kubeletSettings)}`],
      ...[`--hostname-override=${node.name}`, `--node-ip=${node.address}`],
      `--node-labels=topology.kubernetes.io/zone=${node.zone}`,
    ],
    exists(`/api/v1/nodes/${node.name}`),
  );
  await daemons.start(
    [
      ...[programOf('kubenode', 'kube-proxy'), kubeconfig, `--hostname-override=${node.name}`],
      ...[`--cluster-cidr=${podNetwork}`, '--oom-score-adj=0', '--healthz-bind-address=127.0.0.1:10256'],
      // The size of the table of connections is a setting of the whole machine.
      '--conntrack-max-per-core=0',
    ],
    atOnce,
  );
  await plane.kubectl(['apply', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items: makeVolumes() }));
  await plane.kubectl(['wait', '--for=condition=Ready', `node/${node.name}`, '--timeout=3m']);

  mkdirSync(`/var/lib/s3/${s3.bucket}`, { recursive: true });
  const store = [`--access=${s3.key}`, `--secret=${s3.secret}`, `--port=${node.address}:${s3.port}`];
  await daemons.start([programOf('s3', 'versitygw'), '--quiet', ...store, 'posix', '/var/lib/s3'], atOnce);
  return plane;
}

async function makeNetwork(): Promise<void> {
  for (const command of [
    'link set lo up',
    // Without an address of its own, a bridge takes that of a port, and changes it when pods come and go.
    `link add ${bridge} address 02:00:00:00:00:01 type bridge`,
    `address add ${node.address}/24 dev ${bridge}`,
    `link set ${bridge} up`,
    `route add ${serviceNetwork.range} dev ${bridge}`,
  ])
    await run(['ip', ...command.split(' ')]);
  // Both are settings of this network namespace.
  for (const setting of ['ipv4/ip_forward', 'bridge/bridge-nf-call-iptables'])
    writeFileSync(`/proc/sys/net/${setting}`, '1');
}

const containerdSettings = (directory: string): string => `
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${sandboxImage}"
# No pod is to be safer from the kernel's OOM killer than the test is.
restrict_oom_score_adj = true

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${directory}/cni-plugins"
conf_dir = "${directory}/cni"
`;

const kubeletSettings = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  address: node.address,
  containerRuntimeEndpoint: `unix://${runtimeSocket}`,
  cgroupDriver: 'cgroupfs',
  clusterDNS: [node.address],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  volumePluginDir: '/var/lib/kubelet/volume-plugins',
  protectKernelDefaults: true,
  oomScoreAdj: 0,
  failSwapOn: false,
  // How full the machine's disk is says nothing about the test, and a deleted image could not be pulled again.
  evictionHard: { 'memory.available': '100Mi' },
  imageGCHighThresholdPercent: 100,
  // Only this network namespace reaches it.
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
};

/** Local volumes, which belong to root until the kubelet applies a pod's fsGroup, and have lost+found as a new disk has. */
function makeVolumes(): object[] {
  const volumes = Array.from({ length: volumeCount }, (_, index) => {
    const directory = `/var/lib/volumes/${index}`;
    mkdirSync(`${directory}/lost+found`, { recursive: true, mode: 0o700 });
    const onNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node.name] }] };
    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `volume-${index}` },
      spec: {
        storageClassName: 'local',
        capacity: { storage: '50Gi' },
        accessModes: ['ReadWriteOnce', 'ReadWriteMany'],
        local: { path: directory },
        nodeAffinity: { required: { nodeSelectorTerms: [onNode] } },
      },
    };
  });
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
  };
  return [storageClass, ...volumes];
}
