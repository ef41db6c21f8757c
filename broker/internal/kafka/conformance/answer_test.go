package conformance_test

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// withMessage follows an error code that comes with a message, whatever its wording.
const withMessage = "+message"

// These lists are all that is normalized in an answer.
var (
	// idKinds has the fields with ids that the broker chooses. An id shows as the variable that has
	// captured it, and otherwise as *.
	idKinds = map[string]string{
		"ClusterID": "cluster", "TopicID": "topic", "ProducerID": "producer", "MemberID": "member", "LeaderID": "member",
		"LeaderEpoch": "epoch", "SessionID": "session",
	}
	// varying fields depend on the machine, on elections, on other groups or on wording. They show as
	// *, unless they are empty or negative.
	varying = strings.Fields(`Host Port Dir Size TotalBytes UsableBytes Documentation
		NodeID ControllerID Leader MemberEpoch Epoch GroupEpoch AssignmentEpoch`)
	// times show relative to $t, or as "now".
	times = strings.Fields("Timestamp FirstTimestamp MaxTimestamp LastTimestamp LogAppendTime StartTimestamp LastFetchTimestamp LastCaughtUpTimestamp")
	// ordered lists keep their order, because clients rely on it. All others are sorted.
	ordered = strings.Fields("CreateACLsResponseResult DeleteACLsResponseResult DescribeConfigsResponseResourceConfigConfigSynonym")
	// foreign matches the topics and groups of other runs, and the topic that those may have created.
	foreign = regexp.MustCompile(`^\{(Topic|Group)=((dlq\.)?run\w{8}-|__consumer_offsets)|^\{Name=[^@]`)
)

var (
	// always has the fields that show even at their default.
	always = strings.Fields("Partition ApiKey Offset BaseOffset FirstOffset HighWatermark LowWatermark ProducerID Size")
	// unnamed lists show only their elements, which say what they are.
	unnamed  = strings.Fields("Topics Partitions Groups Resources Results")
	bareWord = regexp.MustCompile(`^[\w@.,:/*-]+$`)
)

// formatFields writes a message in the notation of scripts. It leaves out fields at their default.
func (r *run) formatFields(message reflect.Value) string {
	var fields []string
	defaults := defaultOf(message.Type())
	for field, v := range message.Fields() {
		name := field.Name
		isDefault := reflect.DeepEqual(v.Interface(), defaults.FieldByName(name).Interface())
		switch {
		case name == "Version" || name == "ErrorMessage" || name == "AcknowledgeErrorMessage" || r.step.lists("hide", name):
		case isDefault && !slices.Contains(always, name):
		case name == "ErrorCode" || name == "AcknowledgeErrorCode":
			fields = append(fields, name+"="+formatError(v.Int(), plain(message.FieldByName(strings.TrimSuffix(name, "Code")+"Message"))))
		case name == "UnknownTags":
			fields = append(fields, fmt.Sprint(name, "=", v))
		case name == "Host" && message.FieldByName("Principal").IsValid():
			fields = append(fields, name+"="+r.formatText(v.String()))
		case name == "Epoch" && message.FieldByName("EndOffset").IsValid():
			fields = append(fields, name+"="+r.format("LeaderEpoch", v))
		case slices.Contains(unnamed, name) && v.Type().Elem().Kind() == reflect.Struct:
			fields = append(fields, strings.Trim(r.formatList(name, v), "[]"))
		default:
			fields = append(fields, name+"="+r.format(name, reflect.Indirect(v)))
		}
	}
	return strings.Join(fields, " ")
}

func formatError(code int64, message string) string {
	name := cmp.Or(errorNames[code], strconv.FormatInt(code, 10))
	if message != "" {
		name += withMessage
	}
	return name
}

func (r *run) format(name string, v reflect.Value) string {
	switch {
	case name == "RecordBatches" || name == "Records":
		return r.formatBatches(v.Bytes())
	case v.Type() == reflect.TypeFor[[]byte]():
		return r.formatText(string(v.Bytes()))
	case v.Kind() == reflect.Struct:
		return "{" + r.formatFields(v) + "}"
	case v.Kind() == reflect.Slice:
		return r.formatList(name, v)
	case v.CanInt() && v.Int() < 0:
		return strconv.FormatInt(v.Int(), 10)
	case plain(v) == "" || r.step.lists("show", name):
	case idKinds[name] != "":
		return cmp.Or(r.captured[idKinds[name]+plain(v)], "*")
	case slices.Contains(varying, name):
		return "*"
	case slices.Contains(times, name):
		return r.formatTime(v.Int())
	}
	return r.formatText(plain(v))
}

func (r *run) formatList(name string, list reflect.Value) string {
	var items []string
	for _, item := range list.Seq2() {
		items = append(items, r.format(name, item))
	}
	if r.step.lists("hide", "others") {
		items = slices.DeleteFunc(items, foreign.MatchString)
	}
	if !slices.Contains(ordered, list.Type().Elem().Name()) && !r.step.lists("show", name) {
		slices.Sort(items)
	}
	return "[" + strings.Join(items, " ") + "]"
}

func (r *run) formatText(text string) string {
	text = strings.ReplaceAll(text, r.prefix, "@")
	switch {
	case len(text) > 20 && strings.Trim(text, text[:1]) == "":
		return fmt.Sprintf("%s*%d", text[:1], len(text))
	case bareWord.MatchString(text):
		return text
	}
	return strconv.Quote(text)
}

func (r *run) formatTime(millis int64) string {
	switch {
	case time.Since(time.UnixMilli(millis)).Abs() < 10*time.Minute:
		return "now"
	case millis == r.start:
		return "$t"
	case millis > r.start:
		return fmt.Sprintf("$t+%d", millis-r.start)
	}
	return strconv.FormatInt(millis, 10)
}
