package planted

// AssertionsVariable is the environment variable that turns the broker's assertions on in a build with
// planted bugs. They are off by default, because a node that stops itself would hide whether the judges
// find the bug.
const AssertionsVariable = "PLANTED_ASSERTIONS"

// BrokenInvariant begins the message with which an assertion stops a node. It repeats invariant.Prefix, which
// is internal to the broker.
const BrokenInvariant = "broken invariant: "

// assertionSwitch makes the assertions depend on AssertionsVariable.
var assertionSwitch = Bug{Name: "the switch of the assertions", Edits: []Edit{
	{
		File: assertionsFile,
		Old:  `import "fmt"`,
		New:  `import ("fmt"; "os"); var on = os.Getenv("` + AssertionsVariable + `") != ""`,
	},
	{
		File: assertionsFile,
		Old:  "panic(Prefix",
		New:  "if !on { return }; panic(Prefix",
	},
}}

const assertionsFile = "broker/internal/invariant/invariant.go"
