package format

func checkProtobuf(v *verdict, reader, writer *Schema) {
	if reader.normalized != writer.normalized {
		v.refuse("UNDECIDED", "the schemas differ")
	}
}
