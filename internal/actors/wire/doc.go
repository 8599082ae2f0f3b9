// Package wire is an implementation detail that encodes the Go values that actors send between nodes.
//
//	b, err := wire.Of(reflect.TypeFor[Task]()).Append(nil, task)
//	err = wire.Read(b, &task)
//
// A value either arrives intact or is rejected by Append with the path of the offending part, such
// as a nonzero unexported field, a function, a channel or a struct stored in an interface. Read is
// safe on arbitrary input: the result is no deeper or longer than the input.
//
// # Format
//
// Each value starts with a tag byte. Struct fields are identified by their JSON names and omitted
// when zero, so two versions of a program interoperate as long as the sender sets no field that the
// receiver lacks. A struct with unexported state and JSON or text marshalers, such as big.Int or
// netip.Addr, is encoded with those methods. Protobuf messages and types with binary marshalers,
// such as url.URL, use their own encoding when their fields cannot be encoded directly.
package wire
