module oracle

go 1.26.0

require (
	github.com/robfig/cron/v3 v3.0.1
	gopkg.in/evanphx/json-patch.v4 v4.13.0
	k8s.io/apiserver v0.37.3
)
