package view

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/host/durable"
)

// TokenFile is the file in which a data directory of format 6 has the stored tokens. It is now written
// without hashes, and only keeps the loss of File from reviving file tokens.
const TokenFile = "stored-tokens.json"

// tokenFile is the content of TokenFile.
type tokenFile struct {
	Cluster string
	List    *fsm.TokenList // has tokens only on a server of format 6
}

// mergeTokenFile takes the tokens of a data directory of format 6, if they are newer. upgraded means
// that the directory has no saved view.
func (v *View) mergeTokenFile(dir string, upgraded bool) error {
	if feature.View.In(v.Version.Content) {
		return nil
	}
	path := filepath.Join(dir, TokenFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if upgraded {
			v.TokenMode = newSection(Stamp{}, uint64(0))
		}
		return nil
	}
	var f tokenFile
	if err == nil && (json.Unmarshal(text, &f) != nil || f.List == nil) {
		err = fmt.Errorf("%s is damaged", path)
	}
	if err != nil { // the file may have been newer than the view
		v.TokenMode.forget()
		return err
	}
	at := Stamp{Index: f.List.Index}
	older := &View{Cluster: f.Cluster, TokenMode: newSection(at, f.List.Index)}
	if len(f.List.Tokens) > 0 {
		older.Tokens = newSection(at, *f.List)
	}
	v.merge(older, exchange{current: true, toServer: true})
	return nil
}

func (v *View) writeTokenFile(dir string) error {
	path := filepath.Join(dir, TokenFile)
	if !v.TokenMode.Known() {
		return nil
	}
	if !v.StoresTokens() {
		return os.RemoveAll(path)
	}
	text, err := json.Marshal(tokenFile{v.Cluster, &fsm.TokenList{Index: v.TokenMode.Content}})
	if err != nil {
		return err
	}
	if previous, _ := os.ReadFile(path); bytes.Equal(previous, text) { // an unreadable file is replaced
		return nil
	}
	return durable.WriteFile(path, text)
}
