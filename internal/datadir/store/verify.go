package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Layout of a bbolt file. Each page starts with its ID, type, element count and overflow count. Of
// the two meta pages, the newer valid one points to the root. Integers are in native byte order.
const (
	boltMagic     = 0xED0CDAED
	pageHeader    = 16 // bytes: number 8, kind 2, count 2, overflow 4
	pageElement   = 16 // bytes: of a branch position 4, key 4, page 8; of a leaf kind 4, position 4, key 4, value 4
	metaSize      = 64 // bytes, its checksum the last 8
	bucketHeader  = 16 // bytes: root page 8, sequence 8
	branchPage    = 0x01
	leafPage      = 0x02
	freelistPage  = 0x10
	bucketElement = 0x01
	noFreelist    = ^uint64(0)
	maxTreeDepth  = 64
)

var native = binary.NativeEndian

// Sound verifies the page structure of a bbolt file. bbolt trusts its memory map and crashes on
// truncated or corrupt files. Sound returns nil for a missing, empty, locked or unreadable file,
// which opening it will report.
func Sound(path string, wait time.Duration) error {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	for until := time.Now().Add(wait); unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			return nil // in use by another process
		}
	}
	defer unix.Flock(int(f.Fd()), unix.LOCK_UN) // after Close, a child that is being forked would keep the lock
	_, err = checkTree(path, f, f)
	return err
}

// checkTree verifies f by reading it through pages, and returns its size.
func checkTree(path string, f *os.File, pages io.ReaderAt) (int64, error) {
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return 0, err
	}
	t := &tree{file: pages, size: uint64(info.Size()), seen: map[uint64]bool{}}
	var cut *cutError
	var disk *fs.PathError
	switch err := t.check(); {
	case errors.As(err, &cut):
		return 0, fmt.Errorf("%s is truncated: it has %d of %d bytes", path, info.Size(), cut.want)
	case errors.As(err, &disk):
		return 0, Explain(disk)
	case err != nil:
		return 0, fmt.Errorf("%s is damaged (%w)", path, err)
	}
	return info.Size(), nil
}

// cutError means that a file is shorter than its meta page says.
type cutError struct{ want uint64 }

func (e *cutError) Error() string { return "truncated" }

// tree is a bbolt file being verified. It uses reads, not a memory map, so that faults become
// errors.
type tree struct {
	file io.ReaderAt
	size uint64 // of the file, in bytes
	page uint64 // size of a page, in bytes
	high uint64 // pages there are
	tx   uint64 // the transaction of the newest meta
	seen map[uint64]bool

	lastOnly bool // follow only the last element of each branch
}

func (t *tree) check() error {
	root, free, err := t.meta()
	if err != nil {
		return err
	}
	if want := t.high * t.page; t.size < want {
		return &cutError{want}
	}
	if err := t.walk(root, nil, nil, 0); err != nil {
		return err
	}
	return t.freelist(free)
}

// read is a part of the file.
func (t *tree) read(at, size uint64) ([]byte, error) {
	b := make([]byte, size)
	if _, err := t.file.ReadAt(b, int64(at)); err != nil {
		return nil, err
	}
	return b, nil
}

// meta reads the newer valid meta page.
func (t *tree) meta() (root, free uint64, err error) {
	found := false
	try := func(at uint64) {
		m, err := t.read(at+pageHeader, metaSize)
		if err != nil {
			return // not a meta page offset
		}
		sum := fnv.New64a()
		sum.Write(m[:metaSize-8])
		if native.Uint32(m) != boltMagic || sum.Sum64() != native.Uint64(m[metaSize-8:]) {
			return
		}
		if tx := native.Uint64(m[48:]); !found || tx > t.tx {
			found, t.tx = true, tx
			t.page, root, free, t.high = uint64(native.Uint32(m[8:])), native.Uint64(m[16:]), native.Uint64(m[32:]), native.Uint64(m[40:])
		}
	}
	try(0)
	for size := uint64(1024); size <= 64<<10; size *= 2 { // the second page begins where the first one ends
		try(size)
	}
	switch {
	case !found:
		return 0, 0, errors.New("it has no meta page")
	case t.page < 1024 || t.high < 3:
		return 0, 0, errors.New("its meta page is invalid")
	}
	return root, free, nil
}

// at reads a page and its overflow pages.
func (t *tree) at(id uint64) (page []byte, err error) {
	if id < 2 || id >= t.high {
		return nil, fmt.Errorf("there is no page %d", id)
	}
	if page, err = t.read(id*t.page, t.page); err != nil {
		return nil, err
	}
	more := uint64(native.Uint32(page[12:]))
	if got := native.Uint64(page); got != id {
		return nil, fmt.Errorf("page %d has ID %d", id, got)
	}
	if id+more >= t.high {
		return nil, fmt.Errorf("page %d extends past the end of the file", id)
	}
	for i := id; i <= id+more; i++ {
		if t.seen[i] {
			return nil, fmt.Errorf("page %d is used twice", i)
		}
		t.seen[i] = true
	}
	if more > 0 {
		return t.read(id*t.page, (more+1)*t.page)
	}
	return page, nil
}

// walk checks a subtree whose keys must be in [low, high). A nil bound is open.
func (t *tree) walk(id uint64, low, high []byte, depth int) error {
	if depth > maxTreeDepth {
		return errors.New("its tree is too deep")
	}
	page, err := t.at(id)
	if err != nil {
		return err
	}
	return t.elements(page, fmt.Sprintf("page %d", id), low, high, depth)
}

// elements checks the elements of a page or an inline bucket.
func (t *tree) elements(page []byte, name string, low, high []byte, depth int) error {
	kind, count := native.Uint16(page[8:]), int(native.Uint16(page[10:]))
	if kind != branchPage && kind != leafPage {
		return fmt.Errorf("%s is of kind %#x", name, kind)
	}
	if pageHeader+count*pageElement > len(page) || kind == branchPage && count == 0 {
		return fmt.Errorf("%s has %d elements", name, count)
	}
	keys := make([][]byte, count)
	var last []byte
	for i := range count {
		element := page[pageHeader+i*pageElement:]
		var at, key, value uint64
		if kind == branchPage {
			at, key = uint64(native.Uint32(element)), uint64(native.Uint32(element[4:]))
		} else {
			at, key, value = uint64(native.Uint32(element[4:])), uint64(native.Uint32(element[8:])), uint64(native.Uint32(element[12:]))
		}
		if at+key+value > uint64(len(element)) {
			return fmt.Errorf("%s: element %d lies beyond its end", name, i)
		}
		keys[i] = element[at : at+key]
		switch {
		case i > 0 && bytes.Compare(last, keys[i]) >= 0, low != nil && bytes.Compare(keys[i], low) < 0,
			high != nil && bytes.Compare(keys[i], high) >= 0:
			return fmt.Errorf("%s: key %d is out of order", name, i)
		}
		last = keys[i]
		if kind == leafPage && native.Uint32(element)&bucketElement != 0 {
			if err := t.bucket(element[at+key:at+key+value], name, depth); err != nil {
				return err
			}
		}
	}
	if kind == leafPage {
		return nil
	}
	for i := range count {
		if t.lastOnly && i < count-1 {
			continue
		}
		next := high
		if i+1 < count {
			next = keys[i+1]
		}
		if err := t.walk(native.Uint64(page[pageHeader+i*pageElement+8:]), keys[i], next, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (t *tree) bucket(value []byte, name string, depth int) error {
	if len(value) < bucketHeader {
		return fmt.Errorf("%s has a truncated bucket", name)
	}
	if root := native.Uint64(value); root != 0 {
		return t.walk(root, nil, nil, depth+1)
	}
	if value = value[bucketHeader:]; len(value) < pageHeader || depth > maxTreeDepth {
		return fmt.Errorf("%s has a truncated bucket", name)
	}
	return t.elements(value, name+", nested bucket", nil, nil, depth+1)
}

// freelist checks the list of free pages, where one is kept: a page that is in use would be written over.
func (t *tree) freelist(id uint64) error {
	if id == noFreelist {
		return nil
	}
	page, err := t.at(id)
	if err != nil {
		return err
	}
	count, ids := uint64(native.Uint16(page[10:])), page[pageHeader:]
	if count == 0xFFFF { // the first number is the count
		count, ids = native.Uint64(ids), ids[8:]
	}
	if native.Uint16(page[8:]) != freelistPage || count > uint64(len(ids))/8 {
		return fmt.Errorf("page %d is not a freelist", id)
	}
	for i := range count {
		if free := native.Uint64(ids[8*i:]); free < 2 || free >= t.high || t.seen[free] {
			return fmt.Errorf("page %d is wrongly listed as free", free)
		}
	}
	return nil
}
