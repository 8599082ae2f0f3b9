package fastcbor

var (
	Library   = library
	TryAppend = tryAppend
	TryDecode = tryDecode
)
