package appjudge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

func TestTypeIsPartOfACopiedValue(t *testing.T) {
	for _, test := range []struct {
		inputs, results string
		passes          bool
	}{
		{"Approved Rejected", "Approved Rejected", true},
		{"Approved Rejected", "Approved Approved", false},
		{"Approved Approved", "Approved Rejected", false},
		{"Order Order", "Invoice Invoice", true},
		{"Approved Rejected", "- -", true},
		{"- -", "Invoice Invoice", true},
	} {
		log := play("ab", "A gets 01; A writes ab; A commits 2")
		setTypes(log, inTopic, test.inputs)
		setTypes(log, outTopic, test.results)
		if findings := Judge(log, rulesOf("in -> out: once by value")); (len(findings) == 0) != test.passes {
			t.Errorf("%s to %s: the findings are %v", test.inputs, test.results, findings)
		}
	}
}

func TestEqualFieldsOfTwoTypesAreNoDuplicate(t *testing.T) {
	for second, passes := range map[string]bool{"Deleted": true, "Created": false} {
		log := play("ab", "A gets 01; A writes ab; A commits 2")
		log.Stored[outTopic][0].Value = []byte(`{"id":1,"@type":"Created"}`)
		log.Stored[outTopic][1].Value = fmt.Appendf(nil, `{"id":1,"@type":%q}`, second)
		if findings := Judge(log, rulesOf("out: once by value")); (len(findings) == 0) != passes {
			t.Errorf("Created and %s: the findings are %v", second, findings)
		}
	}
}

// setTypes gives the records of a partition values as a registry decodes them. The type "-" is plain JSON.
func setTypes(log *applog.Log, p applog.Partition, types string) {
	for i, name := range strings.Fields(types) {
		value := fmt.Sprintf(`{"id":%d,"@type":%q}`, i, name)
		if name == "-" {
			value = fmt.Sprintf(`{"id":%d}`, i)
		}
		log.Stored[p][i].Value = []byte(value)
	}
}
