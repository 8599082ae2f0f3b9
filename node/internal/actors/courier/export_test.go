package courier

import "github.com/supnode/supnode/actor"

// EncodeCasts returns the frames with which a new stream casts JSON messages to one child.
func EncodeCasts(k actor.Key, casts []actor.Incoming) []byte {
	frames := queueFrame(appendKey([]byte{frameChild}, k))
	for i, in := range casts {
		cast := request{typ: uint64(i), value: value{json: in.Value}}
		frames = append(frames, queueFrame(append([]byte{frameType}, in.Type...), cast.appendTo(nil))...)
	}
	return frames
}
