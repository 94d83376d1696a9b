module webhookservers

go 1.26.0

require (
	github.com/open-policy-agent/gatekeeper/v3 v3.23.1
	knative.dev/pkg v0.0.0-20261106011441-a8ce7f3f6f84
)
