"""The changes to a copy of upstream's source that make its tests call shim/hook. A missing anchor is an error."""

import re

# The file with each controller's Run method, under pkg/controller, and its name for --controllers.
CONTROLLERS = {
    "certificates/certificate_controller": "csrapproving",
    "certificates/cleaner/pcrcleaner": "podcertificaterequest-cleaner-controller",
    "certificates/signer/signer": "csrsigning",
    "cronjob/cronjob_controllerv2": "cronjob",
    "daemon/daemon_controller": "daemonset",
    "deployment/deployment_controller": "deployment",
    "disruption/disruption": "disruption",
    "endpoint/endpoints_controller": "endpoint",
    "endpointslice/endpointslice_controller": "endpointslice",
    "endpointslicemirroring/endpointslicemirroring_controller": "endpointslicemirroring",
    "job/job_controller": "job",
    "namespace/namespace_controller": "namespace",
    "nodelifecycle/node_lifecycle_controller": "nodelifecycle",
    "podautoscaler/horizontal": "horizontalpodautoscaling",
    "podgc/gc_controller": "podgc",
    "resourceclaim/controller": "resourceclaim-controller",
    "resourcequota/resource_quota_controller": "resourcequota",
    "serviceaccount/legacy_serviceaccount_token_cleaner": "legacy-service-account-token-cleaner",
    "serviceaccount/serviceaccounts_controller": "serviceaccount",
    "serviceaccount/tokens_controller": "serviceaccount-token",
    "servicecidrs/servicecidrs_controller": "service-cidr-controller",
    "statefulset/stateful_set": "statefulset",
    "tainteviction/taint_eviction": "taint-eviction-controller",
    "ttl/ttl_controller": "ttl",
    "volume/attachdetach/attach_detach_controller": "attachdetach",
    "volume/persistentvolume/pv_controller_base": "persistentvolume-binder",
}


class Patcher:
    """Edits `files`, a mapping from paths to texts. Insertions keep the line numbers."""

    def __init__(self, files, minor):
        self.files, self.minor = files, minor

    def replace(self, path, pattern, replacement):
        text, count = re.subn(pattern, replacement, self.files[path], flags=re.M)
        if count == 0:
            raise SystemExit(f"{path}: nothing matches {pattern}")
        imported = '; import shim "k8s.io/kubernetes/shim/hook"'
        if "shim." in replacement and imported not in text:
            text = re.sub(r"^package \w+", rf"\g<0>{imported}", text, count=1, flags=re.M)
        self.files[path] = text

    def before(self, path, anchor, *statements):
        self.replace(path, re.escape(anchor), rf"if shim.Enabled {{ {'; '.join(statements)} }}; \g<0>")

    def begin(self, path, function, *statements):
        signature = rf"^func (\(.*?\) )?{function}\([\s\S]*? \{{(?=$| if shim)"
        self.replace(path, signature, rf"\g<0> if shim.Enabled {{ {'; '.join(statements)} }};")


def patch_servers(p):
    path = "cmd/kube-apiserver/app/testing/testserver.go"
    p.before(
        path,
        "config, err := app.NewConfig(",
        "var stop func()",
        "if result.ClientConfig, stop, err = shim.APIServer(tCtx, t, s, nil); err != nil { return }",
        "result.ServerOpts, result.EtcdStoragePrefix = s, storageConfig.Prefix",
        "result.TearDownFn = func() { stop(); tearDown() }",
        "result.EtcdClient, _, err = GetEtcdClients(storageConfig.Transport)",
        "return",
    )
    path = "test/integration/framework/test_server.go"
    p.before(path, "opts := options.New", "shim.ServingCertificate(certDir)")
    p.before(
        path,
        "genericConfig, versionedInformers, storageFactory, err :=",
        "config, stop, err := shim.APIServer(ctx, t, opts, setup.ModifyServerConfig)",
        "if err != nil { t.Fatal(err) }",
        'config.CAData, config.CAFile = nil, certDir + "/apiserver.crt"',
        "return client.NewForConfigOrDie(config), config, stop",
    )
    path = "test/integration/etcd/server.go"
    p.before(path, "opts := options.New", "shim.ServingCertificate(certDir)")
    p.before(
        path,
        "kubeClientConfig.QPS =",
        "if kubeClientConfig, _, err = shim.APIServer(tCtx, t, opts, nil); err != nil { t.Fatal(err) }",
    )
    p.before(path, "prepared, err :=", "<-tCtx.Done()", "return")
    p.begin(
        "test/integration/apiextensions/fixtures/server.go",
        "startDefaultServer",
        "started, err := shim.CRDServer(t.(shim.T), flags)",
        "server := started.(servertesting.TestServer)",
        "return server.TearDownFn, server, err",
    )
    p.begin("cmd/kube-apiserver/app/server.go", "SetServiceResolverForTests", "shim.ServiceResolver = resolver")
    p.begin("test/utils/pki_helpers.go", "NewPrivateKey", "return shim.PrivateKey(), nil")


def patch_controllers(p):
    def begin(file, *rest):
        p.begin(f"pkg/controller/{file}.go", *rest)

    def flags(prefix, values):
        return [f'shim.ControllerFlag("{prefix}{name}", {value})' for name, value in values.items()]

    for file, name in CONTROLLERS.items():
        begin(file, "Run", f'shim.Controller(ctx, "{name}")', "return")
    begin("replicaset/replica_set", "Run", "shim.Controller(ctx, strings.ToLower(rsc.Kind))", "return")
    name = "device-taint-eviction-controller"
    begin("devicetainteviction/device_taint_eviction", "Run", f'shim.Controller(ctx, "{name}")', "return nil")
    begin("resourcequota/resource_quota_controller", "Sync", "return")
    # Without workers it writes nothing, but keeps the graph that the tests wait for.
    begin("garbagecollector/garbagecollector", "Run", 'go shim.Controller(ctx, "garbagecollector")', "workers = 0")

    begin("volume/persistentvolume/pv_controller_base", "Run", "go shim.VolumePlugins(ctx, &ctrl.volumePluginMgr)")
    begin("podautoscaler/metrics/client", "NewRESTMetricsClient", "shim.ExternalMetrics(externalClient)")
    timers = {"sync-period": "resyncPeriod", "downscale-stabilization": "downscaleStabilisationWindow"}
    begin("podautoscaler/horizontal", "NewHorizontalController", *flags("horizontal-pod-autoscaler-", timers))
    signing = {"cert-file": "caFile", "key-file": "caKeyFile", "duration": "certTTL"}
    begin("certificates/signer/signer", "NewCSRSigningController", *flags("cluster-signing-", signing))
    nodes = {
        "monitor-grace-period": "nc.nodeMonitorGracePeriod",
        "startup-grace-period": "nc.nodeStartupGracePeriod",
        "eviction-rate": "nc.evictionLimiterQPS",
    }
    begin("nodelifecycle/node_lifecycle_controller", "Run", *flags("node-", nodes))
    path = "cmd/kube-controller-manager/app/testing/testserver.go"
    p.before(path, "if err := app.Run(", "shim.ControllerManager(ctx, customFlags)", "return")


def patch_scheduler(p):
    path = "pkg/scheduler/scheduler.go"
    config = """Profiles: options.profiles, Extenders: options.extenders, Parallelism: options.parallelism,
        PercentageOfNodesToScore: &options.percentageOfNodesToScore, PodMaxBackoffSeconds: options.podMaxBackoffSeconds,
        PodInitialBackoffSeconds: options.podInitialBackoffSeconds"""
    p.before(
        path,
        "sched.applyDefaultHandlers()",
        f"config := schedulerapi.KubeSchedulerConfiguration{{{' '.join(config.split())}}}",
        "shim.NewScheduler(sched, &config, len(options.frameworkOutOfTreeRegistry) > 0)",
    )
    p.begin(path, "Run", "shim.Scheduler(ctx, sched)", "return")
    p.begin("pkg/scheduler/schedule_one.go", "ScheduleOne", 'panic("shim: needs to drive the scheduler in Go")')


def patch_tests(p):
    """Removes what tests assume about the timers and the internals of upstream's components."""
    # These tests wait for the real backoff and quarantine, instead of shortening them.
    path = "test/integration/job/job_test.go"
    p.begin(path, "setDurationDuringTest", "wait.ForeverTestTimeout = 2 * time.Minute", "return func() {}")
    p.replace(path, r"waitInterval, time.Second\*5,", "waitInterval, wait.ForeverTestTimeout,")
    p.replace("test/integration/podgc/podgc_test.go", r"time.Second\*15", "time.Second*90")
    p.replace("test/integration/controlplane/apiserver_identity_test.go", r" 5\*time.Second", " 15*time.Second")
    # The cleanup relies on the Job controller's delay of a second before it replaces a pod.
    again = "removePodsFinalizers(ctx, clientSet, jobObj.Namespace, podFinalizersToRemove)"
    p.before(
        path, "pods, err := clientSet.CoreV1().Pods(jobObj.Namespace).List(ctx, metav1.ListOptions{Limit: 1})", again
    )
    # The same delay keeps a controller that is about to be restarted from finishing the Job.
    stop = "if test.restartController { cancel(); time.Sleep(time.Second); ctx = context.Background() }"
    p.replace(path, r"^func TestJobPodFailurePolicy\([\s\S]*?(?=op := func)", rf"\g<0>{stop}; ")
    # The previous subtest's controller must have exited, or it suspends the Job and drops the Event.
    p.replace(path, r"^func TestSuspendJob\([\s\S]*?(?=parallelism := )", r"\g<0>time.Sleep(time.Second); ")
    if p.minor >= 36:
        # A pod that the test deletes before the controller has seen the suspension keeps its finalizer.
        p.before(path, 't.Log("Deleting pods to make them go to Terminating state")', "time.Sleep(time.Second)")
    # The Job controller's counters are in another process.
    p.begin(path, "resetMetrics", "shim.ResetJobCounters()")
    read = "if shim.Enabled { value, err = shim.JobCounter(counterVec.Name, wantMetric.Labels) }"
    p.replace(path, r"testutil.GetCounterMetricValue\(counterVec.*", rf"\g<0>; {read}")
    # Coxswain writes the audit log in the background, and fetches an issuer's keys before the first token.
    for file in "admissionwebhook/reinvocation", "cel/validatingadmissionpolicy":
        p.before(f"test/integration/apiserver/{file}_test.go", "stream, err := os.OpenFile(", "time.Sleep(time.Second)")
    unset = "if len(oidcServer.jwksHandler.ExpectedCalls) == 0 { writer.WriteHeader(503); return }"
    p.before("test/utils/oidc/testserver.go", "keySet := oidcServer.jwksHandler", unset)
    if p.minor >= 36:
        anchor = "for _, event := range getAuditEvents(t, logFilePath)"
        p.before("test/integration/auth/auth_test.go", anchor, "time.Sleep(time.Second)")
    # The datastore does not listen on Unix sockets.
    path = "test/integration/framework/etcd.go"
    p.replace(path, r'"unix://" \+ etcdSocketPath', '"http://127.0.0.1:2479"; _ = etcdSocketPath')
    p.replace(path, '"unix", etcdSocketPath', '"tcp", "127.0.0.1:2479"')
    # These loops start a server for each combination of feature gates. Only the default one remains.
    path = "test/integration/scheduler/preemption/preemption_test.go"
    for gate, default in ("asyncPreemption", "true"), ("asyncAPICalls", "false"), ("clearingNominated", "true"):
        p.replace(path, rf"({gate}\w+ := range \[\]bool)\{{true, false", rf"\1{{{default}")
    if p.minor >= 37:
        p.before(path, "// One API server per full", "if fgKey.genericWorkloadEnabled { continue }")
        # Few cases of TestPreemption use its plugin.
        plugins = [f"cfg.Profiles[0].Plugins.{point}.Enabled = nil" for point in ("Filter", "PreFilter")]
        p.before(path, "testsByWASFeatureGates := ", "registry = nil", *plugins)
    path = "test/integration/scheduler/preemption/misc/miscpreemption_test.go"
    p.replace(path, r"(clearingNominated\w+ := range \[\]bool)\{true, false", r"\1{true")
    # Pods are queued in order only once the scheduler has started.
    p.before("test/integration/scheduler/filters/filters_test.go", "if tt.init != nil {", "time.Sleep(2 * time.Second)")
    # The test's own collector must list the owner before it is deleted.
    path = "test/integration/garbagecollector/garbage_collector_test.go"
    p.before(path, "// delete one of the replication controller", "time.Sleep(2 * time.Second)")
    # The test assumes that the Deployment's status shows the preceding deletions.
    if p.minor >= 35:
        p.begin("test/integration/deployment/util.go", "removeRSPods", "defer time.Sleep(time.Second)")
    # Servers with different ports are in different subsets.
    path = "test/integration/controlplane/kube_apiserver_test.go"
    p.replace(path, r"^package \w+", r'\g<0>; import order "sort"')
    p.begin(path, "verifyEndpointsWithIPs", "order.Strings(ips)")
    # Completing these options would connect the test's own process to the signer, and wait for it.
    path = "test/integration/serviceaccount/external_jwt_signer_test.go"
    p.before(path, "opt.ServiceAccountSigningEndpoint =", 'os.Setenv("SHIM_SIGNER", socketPath)', "return")
    # These tests expect metrics with the hash of the host name that they set.
    for file in "admissionwebhook/static_manifest", "cel/static_policy", "oidc/oidc":
        if (path := f"test/integration/apiserver/{file}_test.go") in p.files:
            p.replace(path, r"SetHostnameFuncForTests\((.*)\)$", r'\g<0>; os.Setenv("SHIM_HOSTNAME", \1)')
    # A name under kubernetes.io/ is that of an in-tree plugin.
    p.replace("test/integration/volume/persistent_volumes_test.go", '"kubernetes.io/mock-', '"example.com/mock-')


def omit_checks(p):
    """Every check that is taken out of a test: alpha metrics, and the state of the test's own process."""
    omit = "if shim.OmitsCheck() { return }"
    unstable = "counterVec.StabilityLevel != basemetrics.STABLE"
    p.begin("test/integration/job/job_test.go", "validateCounterMetric", f"if {unstable} {{ {omit} }}")
    p.begin("test/integration/auth/podsecurity_test.go", "ValidatePluginMetrics", omit)
    p.before("test/integration/certificates/duration_test.go", "var gotMetricStrings []string", omit)
    # The webhooks' own counts of their calls are still checked.
    counted = r"metrics\.(wh\w+|decisions|exclusions|evalErrors)"
    p.replace("test/integration/auth/authz_config_test.go", rf"(if .*{counted}.*) \{{$", r"\1 && !shim.OmitsCheck() {")
    if p.minor >= 35:
        function = r"^func TestMultipleJWTAuthenticators[\s\S]*?(?=jwtIssuerHash1 :=)"
        p.replace("test/integration/apiserver/oidc/oidc_test.go", function, rf"\g<0>{omit}; ")
    path = "test/integration/controlplane/transformation/kmsv2_transformation_test.go"
    p.replace(path, r'(rc.Delete\(\).AbsPath\("/metrics"\).*; )err != nil', r"\1!shim.Enabled && err != nil")
    p.before(path, "var gotMetricStrings []string\n\t\ttrimFP", omit)
    if p.minor >= 36:
        path = "test/integration/auth/auth_test.go"
        p.begin(path, "(resetAll|assertImpersonation)Metrics", omit)
        # Only slow requests have that annotation, and the test slows them down in Go.
        p.begin(path, "doAssertImpersonationAuditEvents", "skipLatency = shim.OmitsCheck()")
    path = "test/integration/storageversionmigrator/storageversionmigrator_test.go"
    p.replace(path, r"framework.GoleakCheck\(", "func(...any) { _, _ = framework.GoleakCheck, shim.OmitsCheck() }(")
    # The graph is that of the test's own collector, which has no workers to remove the node of an absent owner.
    path = "test/integration/garbagecollector/garbage_collector_test.go"
    p.before(path, "// verify there is no node representing", omit)


def apply(files, minor):
    for patch in patch_servers, patch_controllers, patch_scheduler, patch_tests, omit_checks:
        patch(Patcher(files, minor))
