package envoy

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Guards rely on eachPart. It would miss a part if a new version of a library generated structs with hidden fields.
func TestEachPartFindsEveryFieldOfEveryType(t *testing.T) {
	t.Parallel()
	tried := 0
	protoregistry.GlobalTypes.RangeMessages(func(kind protoreflect.MessageType) bool {
		fields := kind.Descriptor().Fields()
		for i := range fields.Len() {
			m := kind.New()
			want := append([]proto.Message{m.Interface()}, populate(m, fields.Get(i))...)
			var got []proto.Message
			eachPart(m.Interface(), func(part proto.Message) { got = append(got, part) })
			require.Len(t, got, len(want), fields.Get(i).FullName())
			for j := range want {
				require.Same(t, want[j], got[j], fields.Get(i).FullName())
			}
			tried += len(want) - 1
		}
		return true
	})
	require.Greater(t, tried, 1000)
}

// populate sets a field through the library's own reflection, and returns the messages that it then holds.
func populate(m protoreflect.Message, f protoreflect.FieldDescriptor) []proto.Message {
	switch {
	case f.IsMap() && f.MapValue().Message() != nil:
		return []proto.Message{m.Mutable(f).Map().Mutable(f.MapKey().Default().MapKey()).Message().Interface()}
	case f.IsMap():
		m.Mutable(f).Map().Set(f.MapKey().Default().MapKey(), m.Mutable(f).Map().NewValue())
	case f.IsList() && f.Message() != nil:
		list := m.Mutable(f).List()
		return []proto.Message{list.AppendMutable().Message().Interface(), list.AppendMutable().Message().Interface()}
	case f.IsList():
		m.Mutable(f).List().Append(m.Mutable(f).List().NewElement())
	case f.Message() != nil:
		return []proto.Message{m.Mutable(f).Message().Interface()}
	default:
		m.Set(f, m.NewField(f))
	}
	return nil
}
