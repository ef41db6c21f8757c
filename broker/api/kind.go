package api

// Kind is the name of a request's body in the schema, such as "create_topic". It is "" for a ping.
func (x *Request) Kind() string {
	m := x.ProtoReflect()
	if field := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); field != nil {
		return string(field.Name())
	}
	return ""
}

// RequestKinds lists what Request.Kind returns for requests that are no pings.
func RequestKinds() []string {
	fields := (&Request{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	kinds := make([]string, fields.Len())
	for i := range kinds {
		kinds[i] = string(fields.Get(i).Name())
	}
	return kinds
}
