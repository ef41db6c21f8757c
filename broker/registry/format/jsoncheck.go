package format

import "github.com/santhosh-tekuri/jsonschema/v6"

func checkJSON(v *verdict, reader, writer *jsonschema.Schema) {
	if reader != writer {
		v.refuse("UNDECIDED", "the schemas differ")
	}
}
