package identity

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"time"

	"github.com/supnode/supnode/internal/datadir/store"
	"go.etcd.io/bbolt"
)

// settingsBucket holds what the node learned while it ran. Older versions ignore unknown keys.
var settingsBucket = []byte("lease")

// LeaseTTL returns the saved lease_ttl of the cluster, or 0.
func (i *Identity) LeaseTTL() time.Duration {
	ttl, _ := time.ParseDuration(i.setting("ttl"))
	return ttl
}

// SetLeaseTTL saves the cluster's lease_ttl.
func (i *Identity) SetLeaseTTL(ttl time.Duration) error {
	if ttl == i.LeaseTTL() {
		return nil
	}
	return i.saveSetting("ttl", ttl.String())
}

// HeartbeatInterval returns the saved heartbeat_interval of the cluster, or 0.
func (i *Identity) HeartbeatInterval() time.Duration {
	interval, _ := time.ParseDuration(i.setting("heartbeat"))
	return interval
}

// SetHeartbeatInterval saves the cluster's heartbeat_interval.
func (i *Identity) SetHeartbeatInterval(interval time.Duration) error {
	if interval == i.HeartbeatInterval() {
		return nil
	}
	return i.saveSetting("heartbeat", interval.String())
}

// RequiresTokens reports whether the last known leader required client tokens.
func (i *Identity) RequiresTokens() bool { return i.setting("tokens") == "true" }

// SetRequiresTokens saves whether the leader requires client tokens.
func (i *Identity) SetRequiresTokens(required bool) error {
	if required == i.RequiresTokens() {
		return nil
	}
	return i.saveSetting("tokens", strconv.FormatBool(required))
}

// KnownHosts returns the saved addresses of the host names of other nodes.
func (i *Identity) KnownHosts() (hosts map[string]string) {
	_ = json.Unmarshal([]byte(i.setting("hosts")), &hosts) // without them, the names are looked up
	return hosts
}

// SetKnownHosts saves the addresses of host names.
func (i *Identity) SetKnownHosts(hosts map[string]string) error {
	if maps.Equal(hosts, i.KnownHosts()) {
		return nil
	}
	text, err := json.Marshal(hosts)
	if err != nil {
		return err
	}
	return i.saveSetting("hosts", string(text))
}

// setting returns "" if the value is unknown or unreadable.
func (i *Identity) setting(key string) string { return i.value(settingsBucket, key) }

// value returns "" for a key that is missing or unreadable.
func (i *Identity) value(bucket []byte, key string) (value string) {
	_ = i.db.View(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(bucket); b != nil {
			value = string(b.Get([]byte(key)))
		}
		return nil
	})
	return value
}

func (i *Identity) saveSetting(key, value string) error { return i.put(settingsBucket, key, value) }

func (i *Identity) put(bucket []byte, key, value string) error {
	err := i.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(bucket)
		if err != nil {
			return err
		}
		return b.Put([]byte(key), []byte(value))
	})
	return i.writeError(err)
}

// entries returns the contents of a bucket. An unreadable bucket counts as empty.
func (i *Identity) entries(bucket []byte) map[string]string {
	all := map[string]string{}
	_ = i.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucket)
		if b == nil {
			return nil
		}
		return b.ForEach(func(key, value []byte) error {
			all[string(key)] = string(value)
			return nil
		})
	})
	return all
}

func (i *Identity) writeError(err error) error {
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Join(i.dir, File), store.Explain(err))
	}
	return nil
}
