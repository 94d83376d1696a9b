package main

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"sigs.k8s.io/yaml"
)

// Valid texts of a kind, and what to insert into them.
type kind struct{ samples, debris string }

func (k kind) text(d dice) string { return d.mutate(k.samples, k.debris) }

var (
	urls = kind{`https://example.test/a/b?x=1&y=2&x=3 https://u:p@example.test:8443/a%2Fb#f HTTP://[::1]:80/ http://[fe80::1%25e0]/ ` +
		`/a␣b/é?k=a+b;c&%zz=1 mailto:a@b //h/p file:///a a/b x:/y? * https://192.0.2.1`,
		"/ // : :: @ ? # % %20 %41 %C3%A9 %25 [ ] ␣ é ; & = + * ! | \\ \" < _ . 1 a \t"}
	quantities = kind{`1 100m 1.5Gi 1e3 12E6 0.001 1Ki 5n 9223372036854775807 -2k 0.5Mi 1u 8Ei .5 1.`, `0 1 9 000 . - + e E i K k m M G ␣`}
	times      = kind{`2024-02-29T10:20:30Z 2024-05-01T01:20:30.5+02:00 1999-12-31T23:59:59.123456789-07:30 0001-01-01T00:00:00Z`, `0 1 2 6 9 - + : . , T t Z z ␣`}
	durations  = kind{`1h 1h30m 1.5s -2ms 0 3us 1µs 100ns .5m 2562047h 3d 2␣weeks`, `0 1 9 . - + h m s n d ␣`}
	addresses  = kind{`192.0.2.1 0.0.0.0 ::1 :: 2001:db8::1 ::ffff:192.0.2.1 1:2:3:4:5:6:7:8 fe80::1%e0 64:ff9b::192.0.2.1`, `0 1 25 f F g . : :: ␣`}
	networks   = kind{`192.0.2.0/24 192.0.2.1/8 0.0.0.0/0 2001:db8::/32 ::1/128 ::ffff:192.0.2.0/120`, `0 1 3 f . : / + ␣`}
	versions   = kind{`1.2.3 v1.2 0.0.1-rc.1+b.7 1.0.0-0a 01.2.3 1`, `0 1 . - + v a _ ␣`}
	numbers    = kind{`0 12 -7 1.5 1e3 9223372036854775807 18446744073709551615 0x1F 1e-7 1e21 inf NaN .5`, `0 1 - + . e _ x ␣`}
	zones      = kind{`UTC +01:30 -08:00 1:30 Europe/Berlin`, `0 1 9 + - :`}
	names      = kind{`a a-b example.test a.b.c1 xn--a.example ab- bücher.example`, `a A 1 - . _ é ␣ /`}
	uuids      = kind{`123e4567-e89b-42d3-a456-426614174000 123E4567E89B52D3A456426614174000 123e4567-e89b-32d3-c456-426614174000`, `0 a g -`}
	formats    = map[string]kind{
		"uri": urls, "ipv4": addresses, "ipv6": addresses, "cidr": networks, "duration": durations, "date-time": times,
		"hostname": names, "k8s-short-name": names, "k8s-long-name": names, "uuid": uuids, "uuid3": uuids, "uuid4": uuids, "uuid5": uuids,
		"date":         {`2024-02-29 1999-12-31`, `0 1 3 - T`},
		"byte":         {`YQ== YWI= YWJj YWJjZA==`, "a = + / - _ \n"},
		"email":        {`a@example.test a.b+c@d A␣B␣<a@b.c> "a␣b"@c <a@b>`, `a . @ ␣ é , < >`},
		"mac":          {`00:00:5e:00:53:01 00-00-5E-00-53-01 0000.5e00.5301 02:00:5e:10:00:00:00:01 00005e005301`, `0 a g : - .`},
		"isbn":         {`0321751043 978-0321751041 080442957X`, `0 X - ␣`},
		"creditcard":   {`4111-1111-1111-1111 378282246310005`, `0 1 - ␣`},
		"ssn":          {`111-11-1111 111␣11␣1111`, `1 - ␣`},
		"hexcolor":     {`#fff A0B1C2`, `# f g`},
		"rgbcolor":     {`rgb(0,128,255) rgb(␣1␣,␣2,3␣)`, `0 2 6 , ␣`},
		"bsonobjectid": {`507f1f77bcf86cd799439011`, `0 F g`},
	}
)

func urlCase(d dice) ([]string, any, error) {
	input := []string{urls.text(d)}
	u, err := url.Parse(input[0])
	if err != nil {
		return input, nil, err
	}
	return input, []any{u.Scheme, u.User.String(), u.Host, u.Hostname(), u.Port(), u.EscapedPath(), u.RawQuery, u.Fragment, u.String()}, nil
}

func formatCase(d dice) ([]string, any, error) {
	format := pick(d, slices.Sorted(maps.Keys(formats))...)
	text := formats[format].text(d)
	return []string{format, text}, strfmt.Default.Validates(format, text), nil
}

func quantityCase(d dice) ([]string, any, error) {
	input := []string{quantities.text(d)}
	// The library needs minutes for an exponent of many digits.
	if _, exponent, _ := strings.Cut(strings.ToLower(input[0]), "e"); len(exponent) > 3 {
		return nil, nil, nil
	}
	quantity, err := resource.ParseQuantity(input[0])
	// String() would repeat some spellings, such as "+1", which Coxswain does not keep.
	number, suffix := quantity.CanonicalizeBytes(nil)
	return input, string(number) + string(suffix), err
}

// The result tells which of the label sets match.
func labelSelectorCase(d dice) ([]string, any, error) {
	text := d.mutate(`a=1 a==1,b a!=1 !a a␣in␣(1,2) a␣notin␣(1),b=in a␣in␣() a>1 a<3,!b x.y/a= in␣in␣(in) a␣in␣(,1) ∅`, "a 1 , , ( ) ! = < > ␣ in notin - + / é \t")
	sets := []labels.Set{{}, {"a": ""}, {"a": "1"}, {"a": "2", "b": "in"}, {"in": "in", "x.y/a": ""}}
	input := []string{text, string(must(json.Marshal(sets)))}
	selector, err := labels.Parse(text)
	if err != nil {
		return input, nil, err
	}
	var matches []bool
	for _, set := range sets {
		matches = append(matches, selector.Matches(set))
	}
	return input, matches, nil
}

func fieldSelectorCase(d dice) ([]string, any, error) {
	input := []string{d.mutate(`a=1 a==1,b.c!=2 a= a=x\,y\=\\ ∅`, `a , ! = \ ␣ é`)}
	selector, err := fields.ParseSelector(input[0])
	if err != nil {
		return input, nil, err
	}
	terms := [][]any{}
	for _, term := range selector.Requirements() {
		terms = append(terms, []any{term.Field, term.Operator != "!=", term.Value})
	}
	return input, terms, nil
}

// The result is the first start after 1,700,000,000 seconds since 1970.
func cronCase(d dice) ([]string, any, error) {
	input := []string{d.mutate(`*␣*␣*␣*␣* */5␣1-3␣?␣JAN,jun␣mon-fri 0␣0␣29␣2␣* 1,2␣3/4␣5␣*␣6 0␣0␣*/2␣*␣1 @daily @weekly @every␣1h30m`, `0 1 7 * ? / - , + ␣ a`)}
	schedule, err := cron.ParseStandard(input[0])
	if err != nil {
		return input, nil, err
	}
	return input, max(0, schedule.Next(time.Unix(1_700_000_000, 0).UTC()).Unix()), nil
}

func yamlCase(d dice) ([]string, any, error) {
	scalar := func() string {
		return d.mutate(`1 -1.5 1e3 0x1F 0o17 017 0b11 1_000 1:30 yes Off n ~ null true 2024-05-01 .5 "a\tb" 'a''b' a␣b [1,␣a] {a:␣1} !!str␣1 !!int␣"1"`, `0 8 - + . _ e ␣`)
	}
	input := []string{"a: " + scalar() + "\n" + d.word("b 1 1.5 y 0x10") + ":\n- " + scalar() + "\n"}
	converted, err := yaml.YAMLToJSON([]byte(input[0]))
	return input, json.RawMessage(converted), err
}
