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

// TokenFile is the file in which earlier releases keep the stored tokens. It is complete while the cluster
// can be downgraded. Afterwards it has no hashes, and only keeps the loss of File from reviving file tokens.
const TokenFile = "stored-tokens.json"

// tokenFile is the content of TokenFile.
type tokenFile struct {
	Cluster string
	List    *fsm.TokenList // without tokens on an agent
	Servers []string       `json:",omitempty"` // to which an agent refers clients
}

// mergeTokenFile takes the tokens that an earlier release has saved, if they are newer. upgraded means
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
	f := tokenFile{v.Cluster, &fsm.TokenList{Index: v.TokenMode.Content}, v.TokenState().Servers}
	if v.HasTokens() && !feature.View.In(v.Version.Content) {
		f.List = &v.Tokens.Content
	}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if previous, _ := os.ReadFile(path); bytes.Equal(previous, text) { // an unreadable file is replaced
		return nil
	}
	return durable.WriteFile(path, text)
}
