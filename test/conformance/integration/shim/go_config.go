package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"

	admissionv1 "k8s.io/api/admission/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	genericserver "k8s.io/apiserver/pkg/server"
	registration "k8s.io/client-go/applyconfigurations/admissionregistration/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/apis/authorization"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/controlplane"
	authorizationutil "k8s.io/kubernetes/pkg/registry/authorization/util"
	"k8s.io/kubernetes/pkg/serviceaccount"
	"k8s.io/kubernetes/plugin/pkg/admission/podtolerationrestriction"
	"k8s.io/kubernetes/plugin/pkg/admission/priority"
	"k8s.io/kubernetes/test/utils/kubeconfig"
)

// builtIn stands for the server's own authenticators and authorizers, to which a test's may delegate.
type builtIn struct {
	authenticator.RequestFunc
	authorizer.AuthorizerFunc
}

type delegatedKey struct{}

// applyGoConfig turns what a test changes in the server's Go configuration into flags and webhooks.
func (s *server) applyGoConfig(o *options.ServerRunOptions, modify func(*controlplane.Config), client *rest.Config) {
	own := &builtIn{
		func(*http.Request) (*authenticator.Response, bool, error) { return nil, false, nil },
		func(ctx context.Context, _ authorizer.Attributes) (authorizer.Decision, string, error) {
			*ctx.Value(delegatedKey{}).(*bool) = true
			return authorizer.DecisionNoOpinion, "", nil
		},
	}
	generic := &genericserver.Config{LoopbackClientConfig: client}
	generic.Authentication.Authenticator, generic.Authorization.Authorizer = own, own
	config := &controlplane.Config{}
	config.ControlPlane.Generic = generic
	if issuers := o.Authentication.ServiceAccounts.Issuers; len(issuers) > 0 {
		key := must(keyutil.PrivateKeyFromFile(o.ServiceAccountSigningKeyFile))
		config.ControlPlane.ServiceAccountIssuer = must(serviceaccount.JWTTokenGenerator(issuers[0], key))
	}
	modify(config)

	// It replaces the whole chain.
	if generic.AdmissionControl != nil {
		s.flags["disable-admission-plugins"] = append(s.flags["disable-admission-plugins"], "ServiceAccount")
	}
	switch plugin := generic.AdmissionControl.(type) {
	case *priority.Plugin:
		s.flags["disable-admission-plugins"] = slices.DeleteFunc(s.flags["disable-admission-plugins"], func(name string) bool { return name == "Priority" })
	case *podtolerationrestriction.Plugin:
		s.flags.set("enable-admission-plugins", "PodTolerationRestriction")
	case admission.ValidationInterface:
		s.validator = plugin
	}
	if limit := config.ControlPlane.ServiceAccountMaxExpiration; limit != 0 {
		s.flags.set("service-account-max-token-expiration", limit)
	}
	if config.EndpointReconcilerType != "" {
		s.flags.set("endpoint-reconciler-type", config.EndpointReconcilerType)
	}
	if custom := generic.Authentication.Authenticator; custom != own && custom != nil {
		s.authenticateWith(custom)
		// Only a request with a token reaches the webhook.
		if client.BearerToken == "" {
			client.BearerToken = "none"
		}
	}
	if custom := generic.Authorization.Authorizer; custom != own {
		s.authorizeWith(custom)
	}
}

func (s *server) authenticateWith(custom authenticator.Request) {
	s.flags.set("authentication-token-webhook-cache-ttl", "0s")
	addWebhook(s, "authentication-token", func(r *http.Request, review *authenticationv1.TokenReview) {
		r.Header.Set("Authorization", "Bearer "+review.Spec.Token)
		response, ok, _ := custom.AuthenticateRequest(r)
		if review.Status.Authenticated = ok; !ok {
			return
		}
		user := response.User
		extra := map[string]authenticationv1.ExtraValue{}
		for key, values := range user.GetExtra() {
			extra[key] = values
		}
		review.Status.User = authenticationv1.UserInfo{Username: user.GetName(), UID: user.GetUID(), Groups: user.GetGroups(), Extra: extra}
	})
}

func (s *server) authorizeWith(custom authorizer.Authorizer) {
	s.flags["authorization-mode"] = append([]string{"Webhook"}, s.flags["authorization-mode"]...)
	s.flags.set("authorization-webhook-cache-authorized-ttl", "0s")
	s.flags.set("authorization-webhook-cache-unauthorized-ttl", "0s")
	addWebhook(s, "authorization", func(r *http.Request, review *authorizationv1.SubjectAccessReview) {
		var spec authorization.SubjectAccessReviewSpec
		check(legacyscheme.Scheme.Convert(&review.Spec, &spec, nil))
		delegated := false
		ctx := context.WithValue(r.Context(), delegatedKey{}, &delegated)
		decision, reason, err := custom.Authorize(ctx, authorizationutil.AuthorizationAttributesFrom(spec))
		review.Status.Reason, review.Status.Allowed = reason, decision == authorizer.DecisionAllow
		review.Status.Denied = !review.Status.Allowed && !delegated
		if err != nil {
			review.Status.EvaluationError = err.Error()
		}
	})
}

// standInForValidator has a webhook call the test's admission plugin.
func (s *server) standInForValidator() {
	if _, mutates := s.validator.(admission.MutationInterface); s.validator == nil || mutates {
		return
	}
	config := serveReviews(func(r *http.Request, review *admissionv1.AdmissionReview) {
		attributes := admission.NewAttributesRecord(&core.Pod{}, nil, core.Kind("Pod").WithVersion("v1"), "", "",
			core.Resource("pods").WithVersion("v1"), "", admission.Create, nil, false, nil)
		allowed := s.validator.Validate(r.Context(), attributes, nil) == nil
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: allowed}
	})
	webhook := registration.ValidatingWebhook().WithName("shim.example.com").WithSideEffects("None").WithAdmissionReviewVersions("v1").
		WithClientConfig(registration.WebhookClientConfig().WithURL(config.Host).WithCABundle(config.CAData...)).
		WithRules(registration.RuleWithOperations().WithOperations("CREATE").WithAPIGroups("").WithAPIVersions("v1").WithResources("pods"))
	configuration := registration.ValidatingWebhookConfiguration("shim").WithWebhooks(webhook)
	must(s.client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Apply(s.ctx, configuration, asShim))
}

// addWebhook sets the flags that begin with prefix.
func addWebhook[Review any](s *server, prefix string, fill func(*http.Request, *Review)) {
	s.flags.set(prefix+"-webhook-config-file", kubeconfigFile(serveReviews(fill)))
	s.flags.set(prefix+"-webhook-version", "v1")
}

func serveReviews[Review any](fill func(*http.Request, *Review)) *rest.Config {
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review Review
		check(json.NewDecoder(r.Body).Decode(&review))
		fill(r, &review)
		respond(w, review)
	}))
	config := &rest.Config{Host: webhook.URL}
	config.CAData = must(cert.EncodeCertificates(webhook.Certificate()))
	return config
}

func respond(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(body) // fails if the client has gone
}

func kubeconfigFile(config *rest.Config) string {
	return tempFile(must(clientcmd.Write(*kubeconfig.CreateKubeConfig(config))))
}
