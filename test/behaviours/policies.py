"""Admission policies in CEL."""
from behaviour import behaviour, eventually, refused, true
from harness import contains, equal
from harness.api import Refused
from objects import has_status, lives, workload


def rule(*resources, group="apps", operations=("CREATE", "UPDATE")):
    return {"resourceRules": [{"apiGroups": [group], "apiVersions": ["v1"], "operations": list(operations), "resources": list(resources)}]}


def bound(p, kind, name, **spec):
    """Makes it count in this namespace alone."""
    selector = {"namespaceSelector": {"matchLabels": {"place": p.name}}}
    p.things(f"{kind}policybindings").create({"metadata": {"name": name}, "spec": {"policyName": name, "matchResources": selector, **spec}})


def ends(p, kind, name):
    p.things(f"{kind}policybindings").delete(name)
    p.things(f"{kind}policies").delete(name)


def is_refused(call, *args, **query):
    try:
        call(*args, **query)
    except Refused as e:
        return e
    return None


def validating(name, *validations, **more):
    return {"metadata": {"name": name}, "spec": {"failurePolicy": "Fail", "matchConstraints": rule("deployments"), "validations": list(validations), **more}}


@behaviour("ValidatingAdmissionPolicy")
def validates(p):
    """Against a Deployment."""
    name = f"{p.name}.example.com"
    at_most = {"expression": "object.spec.replicas > 1", "messageExpression": "' wants more than 1, not ' + string(object.spec.replicas) + '\\n'"}
    of_one = {"expression": "namespaceObject.metadata.name == '" + p.ns + "'", "message": "wrong namespace"}
    p.things("validatingadmissionpolicies").create(validating(name, at_most, of_one))
    seen = lambda of: eventually("its expressions are checked", lambda: p.things("validatingadmissionpolicies").get(of).get("status"))
    equal(seen(name), {"observedGeneration": 1, "typeChecking": {}})
    wrong = validating(f"wrong-{name}", {"expression": "object.spec.replicas > '1'"})
    p.things("validatingadmissionpolicies").create(wrong)
    contains(seen(f"wrong-{name}")["typeChecking"]["expressionWarnings"][0]["warning"], "no matching overload for '_>_' applied to '(int, string)'")
    bound(p, "validatingadmission", name, validationActions=["Deny"])
    d = p.things("deployments")
    no = eventually("it counts", lambda: is_refused(d.create, workload("one", 1), dryRun="All"), seconds=60)
    equal((no.code, no.reason), (422, "Invalid"))
    contains(no.message, f"ValidatingAdmissionPolicy '{name}' with binding '{name}' denied request: wants more than 1, not 1")
    equal(d.create(workload("two", 2))["spec"]["replicas"], 2)
    refused(422, d.patch, "two", {"spec": {"replicas": 0}})
    ends(p, "validatingadmission", name)
    eventually("no longer", lambda: not is_refused(d.create, workload("one", 1)), seconds=60)


@behaviour("ValidatingAdmissionPolicy")
def variables(p):
    """Whose expressions refer to variables."""
    name = f"{p.name}.example.com"
    said = [{"name": "replicas", "expression": "object.spec.replicas"}, {"name": "oddReplicas", "expression": "variables.replicas % 2 == 1"}]
    p.things("validatingadmissionpolicies").create(validating(name, {"expression": "variables.replicas > 1"}, {"expression": "variables.oddReplicas"}, variables=said))
    bound(p, "validatingadmission", name, validationActions=["Deny"])
    d = p.things("deployments")
    no = eventually("it counts", lambda: is_refused(d.create, workload("one", 1), dryRun="All"), seconds=60)
    contains(no.message, "failed expression: variables.replicas > 1")
    contains(refused(422, d.create, workload("four", 4)).message, "failed expression: variables.oddReplicas")
    equal(d.create(workload("three", 3))["spec"]["replicas"], 3)
    ends(p, "validatingadmission", name)


@behaviour("ValidatingAdmissionPolicy API")
def validating_api(p):
    def make(name):
        return {"spec": validating(name, {"expression": "true"}, matchConstraints=rule("none"))["spec"]}
    lives(p, "validatingadmissionpolicies", make, lambda x: x["spec"].update(validations=[{"expression": "1 == 1"}]))
    things = p.things("validatingadmissionpolicies")
    things.create({"metadata": {"name": p.name}, **make("")})
    has_status(p, things, p.name)
    things.delete(p.name)
    equal(refused(422, things.create, validating(p.name, {"expression": "object.("})).reason, "Invalid")


@behaviour("ValidatingadmissionPolicyBinding API")
def validating_bindings(p):
    lives(p, "validatingadmissionpolicybindings", lambda name: {"spec": {"policyName": f"{p.name}-none", "validationActions": ["Deny"]}},
          lambda x: x["spec"].update(validationActions=["Warn"]))


def mutating(name, expression, **more):
    return {"metadata": {"name": name}, "spec": {"failurePolicy": "Fail", "reinvocationPolicy": "Never", "matchConstraints": rule("deployments", operations=["CREATE"]),
                                                 "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}], **more}}


def mutates(p, policy, seen):
    """A Deployment that is made becomes what the policy says: seen(deployment) is true."""
    name = policy["metadata"]["name"]
    p.things("mutatingadmissionpolicies").create(policy)
    bound(p, "mutatingadmission", name)
    d = p.things("deployments")
    eventually("it counts", lambda: seen(d.create(workload("probe", 1), dryRun="All")), seconds=60)
    true(seen(d.create(workload("web", 1))), "it is stored so")
    true(seen(d.get("web")), "it is read so")
    ends(p, "mutatingadmission", name)
    eventually("no longer", lambda: not seen(d.create(workload("probe", 1), dryRun="All")), seconds=60)


@behaviour("MutatingAdmissionPolicy")
def mutates_replicas(p):
    mutates(p, mutating(f"{p.name}.example.com", "Object{spec: Object.spec{replicas: object.spec.replicas + 1}}"), lambda d: d["spec"]["replicas"] == 2)


@behaviour("MutatingAdmissionPolicy")
def mutates_annotations(p):
    expression = 'Object{metadata: Object.metadata{annotations: {"my-key": "my-value", "of": namespaceObject.metadata.name}}}'
    mutates(p, mutating(f"{p.name}.example.com", expression), lambda d: {"my-key": "my-value", "of": p.ns}.items() <= d["metadata"].get("annotations", {}).items())


@behaviour("MutatingAdmissionPolicy API")
def mutating_api(p):
    def make(name):
        return {"spec": mutating(name, "Object{}", matchConstraints=rule("none"))["spec"]}
    lives(p, "mutatingadmissionpolicies", make, lambda x: x["spec"].update(failurePolicy="Ignore"))


@behaviour("MutatingAdmissionPolicyBinding API")
def mutating_bindings(p):
    lives(p, "mutatingadmissionpolicybindings", lambda name: {"spec": {"policyName": f"{p.name}-none"}}, lambda x: x["spec"].update(policyName=f"{p.name}-other"))
