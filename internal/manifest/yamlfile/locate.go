package yamlfile

import "github.com/supnode/supnode/supervisor"

// Locate gives positions to the errors in a spec. at is the path of the spec in the file, or "" if it
// is the whole file. A message names its field if the excerpt cannot show it.
func (f *File) Locate(at string, fields []supervisor.FieldError) (located Errors) {
	for _, e := range fields {
		path, message, locate := at, e.Message, f.Errorf
		if e.Location != "body" { // the spec as a whole
			path = join(at, e.Location)
		}
		if !f.Has(path) {
			message = e.Location + ": " + message
		}
		if e.Kind == supervisor.UnknownField {
			locate = f.ErrorAtKey
		}
		located = append(located, locate(path, "%s", message))
	}
	return located.Sorted()
}
