package access

import (
	"strings"
	"testing"
)

var mappedSubjects = [2]string{`CN=Duke,OU=ServiceUsers,O=Org,C=US`, `CN=ann/ops,O=A\,B`}

// kafkaMappings has rules, and the names that Kafka 4.4 gives to mappedSubjects with them. "" stands for a refusal.
var kafkaMappings = [][3]string{
	{`DEFAULT`, `CN=Duke,OU=ServiceUsers,O=Org,C=US`, `CN=ann/ops,O=A\,B`},
	{`RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/`, `Duke`, ``},
	{`RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/L, DEFAULT`, `duke@serviceusers`, `CN=ann/ops,O=A\,B`},
	{`,RULE:^CN=(.*?),OU=.*$/$1/, ,,DEFAULT,,`, `Duke`, `CN=ann/ops,O=A\,B`},
	{`RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U`, `DUKE`, `ANN`},
	{`RULE:(.*)/$1@x/`, `CN=Duke,OU=ServiceUsers,O=Org,C=US@x@x`, `CN=ann/ops,O=A\,B@x@x`},
	{`RULE:.*/all/`, `allall`, `allall`},
	{`RULE:^.*/all/`, `all`, `all`},
	{`RULE:CN=(.*?)/$1/`, `Duke,OU=ServiceUsers,O=Org,C=US`, `ann/ops,O=A\,B`},
	{`RULE:CN=([^,]*),.*/$1_$2$10\$/`, `Duke_$2Duke0$`, `ann/ops_$2ann/ops0$`},
	{`RULE:CN=(\w+)\/(\w+),.*/$2\/$1/,
  RULE:CN=(?<name>\w+).*/${name}x/`, `Dukex`, `ops/ann`},
	{`RULE:(?i)cn=(\w{1,3}).*|x/$0/L`, `cn=duke,ou=serviceusers,o=org,c=us`, `cn=ann/ops,o=a\,b`},
}

func TestMappingAgreesWithKafka(t *testing.T) {
	for _, row := range kafkaMappings {
		m, err := ParseMapping(row[0])
		if err != nil {
			t.Fatalf("%s: %v", row[0], err)
		}
		for i, subject := range mappedSubjects {
			got, err := m.Apply(Principal{Name: UserPrefix + subject})
			if want := row[1+i]; strings.TrimPrefix(got.Name, UserPrefix) != want || (err != nil) != (want == "") {
				t.Errorf("%s maps %s to %q with %v, want %q", row[0], subject, got.Name, err, want)
			}
		}
	}
}

func TestBadMappings(t *testing.T) {
	for text, want := range map[string]string{
		"default":                          "rule 1",
		"DEFAULT,RULE:CN=(.*)/$1":          "rule 2",
		" , ,":                             "no rule",
		"RULE:a/b/X":                       "optional L or U",
		"RULE:(?!x).*/a/":                  "lookarounds",
		"RULE:(.*)/$/":                     "number of a group",
		"RULE:(.*)/${name}/":               "no group named name",
		strings.Repeat("DEFAULT,", 10_000): "more than",
	} {
		if _, err := ParseMapping(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", text, err, want)
		}
	}
}

// Only DEFAULT keeps the names that earlier releases gave to a certificate.
func TestMappingReplacesFormerNames(t *testing.T) {
	m, _ := ParseMapping("RULE:^CN=app$/app/,DEFAULT")
	for subject, want := range map[string]int{"CN=app": 0, "CN=node": 1} {
		if p, err := m.Apply(Principal{Name: UserPrefix + subject, Former: []string{"User:old"}}); err != nil || len(p.Former) != want {
			t.Errorf("%s: %+v, %v", subject, p, err)
		}
	}
}

// No rule gives a certificate the wildcard, a group, or a name that no ACL could have.
func FuzzMapping(f *testing.F) {
	for _, row := range kafkaMappings {
		f.Add(row[0], mappedSubjects[0])
	}
	f.Add("RULE:^CN=(.*)$/$1/", "CN=*")
	f.Add("RULE:^CN=(.*)$/$1/", "CN=")
	f.Fuzz(func(t *testing.T, rules, subject string) {
		m, _ := ParseMapping(rules)
		p, err := m.Apply(Principal{Name: UserPrefix + subject})
		if err == nil && p.Name != UserPrefix+subject && (p.Name == Everyone || !ValidPrincipal(p.Name) || !strings.HasPrefix(p.Name, UserPrefix)) {
			t.Errorf("%q maps %q to %q", rules, subject, p.Name)
		}
	})
}
