package planfile

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/sim/plan"
)

// set parses the text of a single value into v.
func (f field) set(v reflect.Value, text string) error {
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
		return nil
	case reflect.Bool:
		v.SetBool(strings.EqualFold(text, "true"))
		if !v.Bool() && !strings.EqualFold(text, "false") {
			return fmt.Errorf("%q is neither true nor false", text)
		}
		return nil
	}
	n, err := f.number(text)
	switch {
	case err != nil:
		return err
	case v.CanUint() && !v.OverflowUint(n):
		v.SetUint(n)
	case v.CanInt() && int64(n) >= 0 && !v.OverflowInt(int64(n)):
		v.SetInt(int64(n))
	default:
		return fmt.Errorf("%q is too large", text)
	}
	return nil
}

func (f field) number(text string) (uint64, error) {
	switch {
	case f.unit > 0:
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 || d%f.unit != 0 {
			return 0, fmt.Errorf("%q is not a duration such as 5s or 250ms, from 0 in steps of %s", text, f.unit)
		}
		return uint64(d / f.unit), nil
	case f.chance && text != "0":
		percent, ok := strings.CutSuffix(text, "%")
		perMillion, err := wholeNumber(strings.TrimSpace(percent) + "e4")
		if !ok || err != nil || perMillion > 1e6 {
			return 0, fmt.Errorf("%q is not a chance such as 2.5%%, up to 100%% in steps of 0.0001%%", text)
		}
		return perMillion, nil
	case f.name == "node":
		n, err := wholeNumber(strings.TrimPrefix(text, "n"))
		if err != nil || n == 0 {
			return 0, fmt.Errorf("there is no node %q; the nodes are n1, n2 and so on", text)
		}
		return n, nil
	}
	return wholeNumber(text)
}

// wholeNumber reads 1000, 1_000, 1000.0 or 1e3.
func wholeNumber(text string) (uint64, error) {
	n, err := strconv.ParseUint(string(textfile.WholeNumbers([]byte(strings.ReplaceAll(text, "_", "")))), 10, 64)
	if errors.Is(err, strconv.ErrRange) {
		return 0, fmt.Errorf("%q is too large", text)
	} else if err != nil {
		return 0, fmt.Errorf("%q is not a whole number from 0 to 2^64-1", text)
	}
	return n, nil
}

// numberOrDuration returns a field that can read the text, whichever of the two it is.
func numberOrDuration(text string) field {
	if _, err := time.ParseDuration(text); err == nil {
		return field{unit: time.Nanosecond}
	}
	return field{}
}

// setTarget reads a target that is one word.
func setTarget(t *plan.Target, word string) error {
	switch role := plan.Role(word); role {
	case plan.Leader, plan.Follower, plan.MetaLeader, plan.Forwarder:
		t.Role = role
	case "coordinator":
		t.Role, t.Topic = plan.Leader, api.GroupsTopic
	case "any":
	default:
		if (field{name: "node"}).set(reflect.ValueOf(&t.Node).Elem(), word) != nil {
			return fmt.Errorf("there is no target %q; the targets are leader, follower, meta-leader, forwarder, coordinator, any, and nodes such as n1", word)
		}
	}
	return nil
}
