package format

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strings"
)

// keyword describes a keyword that constrains data. All others are annotations, which checks ignore.
type keyword struct {
	since, until int // the first draft that has it, and the first that no longer does
	holds        holding
}

// holding says where the value of a keyword has subschemas.
type holding int

const (
	noSchema holding = iota
	oneSchema
	schemaList
	schemaOrList
	schemaMap
)

var jsonKeywords = map[string]keyword{
	"type": {}, "enum": {}, "const": {since: 6},
	"minimum": {}, "maximum": {}, "exclusiveMinimum": {}, "exclusiveMaximum": {}, "multipleOf": {},
	"minLength": {}, "maxLength": {}, "pattern": {}, "format": {},
	"minItems": {}, "maxItems": {}, "uniqueItems": {}, "minContains": {since: 2019}, "maxContains": {since: 2019},
	"minProperties": {}, "maxProperties": {}, "required": {}, "dependentRequired": {since: 2019},

	"allOf": {holds: schemaList}, "anyOf": {holds: schemaList}, "oneOf": {holds: schemaList}, "not": {holds: oneSchema},
	"if": {since: 7, holds: oneSchema}, "then": {since: 7, holds: oneSchema}, "else": {since: 7, holds: oneSchema},
	"items": {holds: schemaOrList}, "prefixItems": {since: 2020, holds: schemaList},
	"additionalItems": {until: 2020, holds: oneSchema}, "contains": {since: 6, holds: oneSchema},
	"properties": {holds: schemaMap}, "patternProperties": {holds: schemaMap},
	"additionalProperties": {holds: oneSchema}, "propertyNames": {since: 6, holds: oneSchema},
	"dependencies": {holds: schemaMap}, "dependentSchemas": {since: 2019, holds: schemaMap},
	"unevaluatedItems": {since: 2019, holds: oneSchema}, "unevaluatedProperties": {since: 2019, holds: oneSchema},

	"$ref": {}, "$recursiveRef": {since: 2019, until: 2020}, "$dynamicRef": {since: 2020},
}

// subschemas returns the values that stand as schemas under a key of a schema.
func subschemas(key string, value any) []any {
	holds := jsonKeywords[key].holds
	list, isList := value.([]any)
	members, isObject := value.(*object)
	switch {
	case isObject && (holds == schemaMap || key == "definitions" || key == "$defs"):
		for _, name := range slices.Sorted(maps.Keys(members.values)) {
			// A dependency can also be a list of names.
			if _, isNames := members.values[name].([]any); !isNames || key != "dependencies" {
				list = append(list, members.values[name])
			}
		}
		return list
	case isList && (holds == schemaList || holds == schemaOrList):
		return list
	case holds == oneSchema || holds == schemaOrList:
		return []any{value}
	}
	return nil
}

// jsonTypes is a set of the types of JSON values.
type jsonTypes uint8

const (
	jsonNull jsonTypes = 1 << iota
	jsonBoolean
	jsonInteger
	jsonFraction
	jsonString
	jsonArray
	jsonObject
	jsonNumber = jsonInteger | jsonFraction
	jsonAny    = jsonObject<<1 - 1
)

var jsonTypeNames = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

func (t jsonTypes) String() string {
	var names []string
	for i, name := range jsonTypeNames {
		if t&(1<<i) != 0 && (name != "integer" || t&jsonFraction == 0) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func exact(number json.Number) *big.Rat {
	value, _ := new(big.Rat).SetString(string(number)) // checkNumbers has bounded it
	return value
}

func typeOf(value any) jsonTypes {
	switch value := value.(type) {
	case bool:
		return jsonBoolean
	case string:
		return jsonString
	case []any:
		return jsonArray
	case *object:
		return jsonObject
	case json.Number:
		if exact(value).IsInt() {
			return jsonInteger
		}
		return jsonFraction
	}
	return jsonNull
}

// valueKey returns a text that is the same for equal values, such as 1 and 1.0.
func valueKey(value any) string {
	return writeJSONWith(value, true, func(number json.Number) string {
		digits, _ := exact(number).FloatPrec()
		return exact(number).FloatString(digits)
	})
}
