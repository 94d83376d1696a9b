#pragma once
// The examples of coxctl's help, manual pages and reference, in the format of add_examples().
// command_line_test.py checks that each command has one, and that each is a valid command line.

#include <string_view>

namespace tools {

inline constexpr std::string_view kCoxctlExamples = R"(
# Create a cluster that also runs pods on this host.
coxctl init --worker
# Create the first of three control-plane nodes that share a virtual IP.
coxctl init --vip 10.0.0.9
# Bring your own CNI plugin.
coxctl init --worker --set "pod-network: external" --set "cluster-cidr: 10.42.0.0/16"
# Become a control-plane node and a worker.
coxctl join 10.0.0.11:6443 --token TOKEN --ca-hash HASH --worker
# Become only a worker.
coxctl join 10.0.0.11:6443 --token TOKEN --ca-hash HASH --worker-only
coxctl start
# Start a node whose IP address has changed.
coxctl start --address 10.0.0.21
coxctl stop
# Apply a change to this node's overrides.yaml.
coxctl restart
# Restart all control-plane nodes, one at a time.
coxctl restart --all
coxctl configure-service
coxctl leave
# Remove the last control-plane node, and with it the cluster.
coxctl leave --delete-cluster
coxctl doctor
# Also write an archive for a bug report.
coxctl doctor --bundle support.tar.gz
coxctl config get >cluster.yaml
coxctl config diff cluster.yaml
coxctl config apply cluster.yaml
coxctl rollout resume
coxctl rollout undo
# Install a Coxswain release on one node at a time.
coxctl upgrade --to VERSION --install 'ssh $NODE_ADDRESS apt install -y ./new.deb'
# Raise the Kubernetes version from 1.35.
coxctl upgrade --kubernetes 1.36
coxctl addons install
# Pull the images from a mirror.
coxctl addons install --image-repository registry.example.com/k8s
coxctl addons upgrade
coxctl worker
coxctl vip
coxctl standby 10.0.0.11:6443 --token TOKEN --ca-hash HASH
coxctl standby status
coxctl standby promote
# Check whether this node can recover the cluster.
coxctl recover --dry-run
coxctl recover
# If coxctl doctor reports a second cluster, on a node of the one to keep.
coxctl recover --keep-this-cluster
# Restore a lost cluster on an empty host.
coxctl restore backup.db --cluster-key cluster.key
# Take the running cluster back to a snapshot.
coxctl restore --in-place backup.db
# Print the command that adds a control-plane node.
coxctl token create
# Print the command that adds workers.
coxctl token create --worker
# Print the command that replaces the failed node cp3.
coxctl token create --replace cp3
coxctl token list
coxctl token delete abcdef
coxctl certs status
coxctl certs renew
# Make the API servers' certificates valid for another name.
coxctl certs renew --add-name api.example.com
coxctl certs renew --rotate-ca
coxctl secrets status
coxctl secrets enable
coxctl secrets rotate
coxctl secrets disable
coxctl secrets export >encryption.yaml
# Save all procedures, to keep them outside the cluster.
coxctl runbook >runbook.md
coxctl runbook lost-quorum
coxctl kubeconfig create --user ann --group developers --ttl 720h >ann.kubeconfig
coxctl revoke list
coxctl revoke kubeconfig ann.kubeconfig
coxctl revoke user ann
coxctl revoke old-cas --dry-run
coxctl revoke keys --dry-run
coxctl revoke node cp3 --dry-run
coxctl separate init --store db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13 --api-address 10.0.0.21
coxctl separate issue apiserver --address 10.0.0.21 --to api1
coxctl migrate
coxctl migrate check
coxctl migrate rollback
coxctl haproxy-config --bind 10.0.0.9:6443 --balancers lb1=10.0.0.7,lb2=10.0.0.8 >haproxy.cfg
# Update the servers of an existing file, and keep its options.
coxctl haproxy-config --from haproxy.cfg >haproxy.cfg.new
coxctl haproxy-sync --kubeconfig /etc/haproxy/lb.kubeconfig
coxctl keepalived-config --address 10.0.0.9/24 --interface eth0 >keepalived.conf
coxctl wake-clients
coxctl cluster up --cluster /tmp/demo --hollow-nodes 3
coxctl cluster run --manifests config/crd -- go test ./...
coxctl cluster clone --cluster /tmp/demo --to /tmp/copy
coxctl cluster down --cluster /tmp/demo --remove
coxctl cluster status --cluster /tmp/demo
coxctl cluster stop-member m2 --cluster /tmp/demo
coxctl cluster kill-member leader --cluster /tmp/demo
coxctl cluster start-member m2 --cluster /tmp/demo
coxctl cluster chaos
# Repeat the faults of an earlier run.
coxctl cluster chaos --seed 7
coxctl get app/color
coxctl get app/ --prefix --keys-only
# Show a Kubernetes object as it is stored.
coxctl get /registry/namespaces/default -o yaml
coxctl list /registry/namespaces/
coxctl put app/color blue
coxctl put app/config <config.json
coxctl del app/color
coxctl del app/ --prefix
coxctl watch app/ --prefix
# Run a command after each change.
coxctl watch app/config -- systemctl reload app
# Create a key only if it does not exist.
coxctl txn --if 'version(app/owner) = 0' --then 'put app/owner ann' --else 'get app/owner'
# Print the ID of a new lease of 60 seconds, for coxctl put --lease.
coxctl lease grant 60
coxctl lease revoke 694d8f2a
coxctl lease show 694d8f2a
coxctl lease timetolive 694d8f2a --keys
coxctl lease keep-alive 694d8f2a
coxctl lease list
coxctl lock backup -- tar -czf backup.tar.gz data
coxctl auth enable
coxctl auth disable --user root
coxctl auth status
# Prompt for the password.
coxctl user add ann
# Create the user of the client certificates with that common name.
coxctl user add app --no-password
coxctl user delete ann
coxctl user get ann --detail
coxctl user list
coxctl user passwd ann
coxctl user grant-role ann editor
coxctl user revoke-role ann editor
coxctl role add editor
coxctl role delete editor
coxctl role get editor
coxctl role list
coxctl role grant-permission editor readwrite app/ --prefix
coxctl role revoke-permission editor app/ --prefix
coxctl member list
coxctl member add --peer-urls https://10.0.0.14:2380 --learner
coxctl member update cp3 --peer-urls https://10.0.0.23:2380
coxctl member remove cp3
coxctl member promote cp4
coxctl member change --promote cp4,cp5 --remove cp1,cp2
coxctl compact 1200 --physical
coxctl status
# Any etcd v3 datastore.
coxctl status --endpoints 10.0.0.11:2379 --cacert ca.crt --cert client.crt --key client.key
coxctl hash
coxctl move-leader cp2
coxctl defrag
coxctl alarm list
coxctl alarm disarm
coxctl snapshot save backup.db
coxctl snapshot save s3://backups/production
coxctl snapshot status backup.db
# For a standalone datastore. coxctl restore restores a Kubernetes cluster.
coxctl snapshot restore backup.db --data-dir /var/lib/store
coxctl snapshot list
coxctl snapshot list s3://backups/production
coxctl import --from etcd-1:2379 --prefix /app/
coxctl import --from-snapshot etcd.db
# Measure a temporary cluster of three members.
coxctl bench
coxctl bench put --clients 10,100 --value-bytes 4096 --endpoints 127.0.0.1:2379
coxctl bench ycsb-a --rate 5000 --duration 1m --report bench.html
coxctl bench --mix get=90,put=10 --keys 100000 --zipf --p99 10ms
coxctl bench api --kubeconfig admin.kubeconfig
coxctl bench pods --nodes 200
coxctl top
coxctl top --resources --sort bytes
coxctl explain-scheduling web-0 -n shop
coxctl version -o json
)";

}  // namespace tools
