package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// store is a directory that stands in for a database or a message broker, so all nodes must share it.
// It has a file for each order, and a journal of the work that was done.
type store string

func (s store) orderPath(order int) string {
	return filepath.Join(string(s), fmt.Sprint("order-", order))
}

func (s store) journalPath() string { return filepath.Join(string(s), "journal") }

// add queues an order. Adding it again has no effect.
func (s store) add(order int) error { return appendTo(s.orderPath(order), "") }

func (s store) has(order int) (bool, error) {
	_, err := os.Stat(s.orderPath(order))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// record appends a line to the journal.
func (s store) record(event string, subject any) error {
	return appendTo(s.journalPath(), fmt.Sprintln(event, subject))
}

func appendTo(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
