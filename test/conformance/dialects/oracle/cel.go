package main

import (
	"reflect"

	"github.com/google/cel-go/cel"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/cel/environment"
)

// Expressions that hand the variables s and t to a library. Each returns a list of strings.
var expressions = []struct {
	text string
	s, t kind
}{
	{`[url(s).getScheme(), url(s).getHost(), url(s).getHostname(), url(s).getPort(), url(s).getEscapedPath()]`, urls, urls},
	{`['x', 'y', 'k', ''].map(k, k in url(s).getQuery() ? url(s).getQuery()[k].join('|') : '-')`, urls, urls},
	{`[string(isURL(s)), string(isURL(s) && url(s) == url(s + '#'))]`, urls, urls},
	{`[string(timestamp(s)), string(timestamp(s) + duration('1h')), string(int(timestamp(s))), string(timestamp(s).getHours())]`, times, times},
	{`[string(timestamp('2024-05-01T01:20:30Z').getHours(s)), string(timestamp('2024-05-01T01:20:30Z').getMinutes(s))]`, zones, zones},
	{`[string(duration(s)), string(duration(s).getSeconds())]`, durations, durations},
	{`[string(ip(s)), string(ip(s).family()), string(ip.isCanonical(s)), string(ip(s).isGlobalUnicast())]`, addresses, addresses},
	{`[string(cidr(s)), string(cidr(s).masked()), string(isIP(t) && cidr(s).containsIP(t))]`, networks, addresses},
	{`[string(semver(s).major()), string(isSemver(t) ? semver(s).compareTo(semver(t)) : 9)]`, versions, versions},
	{`[string(semver(s, true).minor()), string(semver(s, true).patch())]`, versions, versions},
	{`[string(int(s))]`, numbers, numbers},
	{`[string(uint(s))]`, numbers, numbers},
	{`[string(double(s))]`, numbers, numbers},
}

var programs = map[string]cel.Program{}

func celCase(d dice) ([]string, any, error) {
	e := pick(d, expressions...)
	if programs[e.text] == nil {
		base := environment.MustBaseEnvSet(version.MajorMinor(1, 37)).StoredExpressionsEnv()
		env := must(base.Extend(cel.Variable("s", cel.StringType), cel.Variable("t", cel.StringType)))
		checked, issues := env.Compile(e.text)
		check(issues.Err())
		programs[e.text] = must(env.Program(checked))
	}
	input := []string{e.text, e.s.text(d), e.t.text(d)}
	value, _, err := programs[e.text].Eval(map[string]any{"s": input[1], "t": input[2]})
	if err != nil {
		return input, nil, err
	}
	return input, must(value.ConvertToNative(reflect.TypeOf([]string{}))), nil
}
