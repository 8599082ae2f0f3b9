package stored

import (
	"encoding/json"
	"time"
)

// Alarm is a pending alarm.
type Alarm struct {
	Name  string    `json:"name"`
	At    time.Time `json:"at"`
	Type  string    `json:"type"`
	Value []byte    `json:"value"` // encoded with package wire
}

// EncodeAlarms encodes the alarms of an actor. The result is nil if there are none.
func EncodeAlarms(alarms []*Alarm) ([]byte, error) {
	if len(alarms) == 0 {
		return nil, nil
	}
	return json.Marshal(alarms)
}

// DecodeAlarms is the inverse of EncodeAlarms.
func DecodeAlarms(b []byte) (alarms []*Alarm, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	var values []Alarm
	err = json.Unmarshal(b, &values)
	for i := range values {
		alarms = append(alarms, &values[i])
	}
	return alarms, err
}
