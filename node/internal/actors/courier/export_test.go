package courier

import "github.com/supnode/supnode/actor"

// EncodeCasts returns the frames with which a new stream casts JSON messages to one child.
func EncodeCasts(k actor.Key, casts []actor.Incoming) []byte {
	frames := appendFrame(nil, func(b []byte) []byte { return appendKey(append(b, frameChild), k) })
	for i, in := range casts {
		cast := request{typ: uint64(i), value: value{json: in.Value}}
		frames = appendFrame(frames, func(b []byte) []byte { return append(append(b, frameType), in.Type...) })
		frames = appendFrame(frames, cast.appendTo)
	}
	return frames
}
