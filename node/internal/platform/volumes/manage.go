package volumes

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// An operator's command reads a volume, does its work, and then commits fsm.BindVolume with the version that
// it read. Every start of a user changes the version, so these commands need no lock.

// List describes the volumes that have a binding, a copy or a user.
func (s *Service) List(ctx context.Context) ([]sup.VolumeInfo, error) {
	return s.list.Call(ctx, listRequest{Sizes: true})
}

func (s *Service) commitBinding(ctx context.Context, v fsm.Volume, with ...fsm.Volume) error {
	_, err := s.host.Do(ctx, fsm.Command{BindVolume: &fsm.BindVolume{Volume: v, With: with}}, "")
	return err
}

// lookUp describes one volume. It has only its name if nothing is known about it.
func (s *Service) lookUp(ctx context.Context, k sup.Key) (sup.VolumeInfo, error) {
	if err := checkKey(k); err != nil {
		return sup.VolumeInfo{}, err
	}
	list, err := s.list.Call(ctx, listRequest{Only: k})
	if err != nil {
		return sup.VolumeInfo{}, err
	}
	return list[0], nil
}

// lookUpUnused is like lookUp, but fails if a user is placed.
func (s *Service) lookUpUnused(ctx context.Context, k sup.Key) (sup.VolumeInfo, error) {
	info, err := s.lookUp(ctx, k)
	if err == nil && info.InUse {
		err = conflict("volume %s is in use; run `supnode stop` for its users first: %s", k, strings.Join(info.Users, ", "))
	}
	return info, err
}

func recordOf(info sup.VolumeInfo) fsm.Volume {
	return fsm.Volume{
		Key: sup.Key{Supervisor: info.Supervisor, Child: info.Name}, Node: info.Node,
		Copy: info.Copy, Version: info.Version, Used: unixNano(info.LastUsed),
	}
}

func notFound(k sup.Key, format string, args ...any) error {
	return &sup.Problem{
		Code: sup.CodeVolumeNotFound, Name: k.String(),
		Detail: fmt.Sprintf(format, args...) + "; see `supnode volumes list`",
	}
}

// rebind binds a volume to a copy and retires the others. It returns once the copy is active.
func (s *Service) rebind(ctx context.Context, info sup.VolumeInfo, to sup.VolumeCopy) (sup.VolumeInfo, error) {
	v := bindingOf(info, to)
	if err := s.commitBinding(ctx, v); err != nil {
		return info, err
	}
	return s.activate(ctx, v)
}

// bindingOf returns the record that binds a volume to a copy and retires the others.
func bindingOf(info sup.VolumeInfo, to sup.VolumeCopy) fsm.Volume {
	v := recordOf(info)
	v.Node, v.Copy = to.Node, to.ID
	for _, held := range info.Copies {
		if held.State == sup.CopyActive {
			v.Retired = append(v.Retired, held.ID)
		}
	}
	return v
}

// activate makes the copies of a volume follow a binding that was just committed.
func (s *Service) activate(ctx context.Context, v fsm.Volume) (sup.VolumeInfo, error) {
	info, err := s.lookUp(ctx, v.Key)  // its survey renames the copies
	for _, held := range info.Copies { // but only the operator's choice overrules what a disk has recorded
		q := copyRequest{Volume: recordOf(info)}
		switch {
		case err != nil || info.Copy != v.Copy:
			continue
		case held.ID == v.Copy && held.Node == v.Node && (held.State == sup.CopyRetired || staleness(q.Volume, held) != ""):
			q.Override.Revive = true
		case held.ID != v.Copy && held.State == sup.CopyActive && slices.Contains(v.Retired, held.ID):
			q.Volume.Retired, q.Override.Retire = []string{held.ID}, held.ID
		default:
			continue
		}
		if _, err = s.callHolder(ctx, held.Node, methodCopy, q); err == nil {
			info, err = s.lookUp(ctx, v.Key)
		}
	}
	if err == nil && info.Problem != "" {
		err = conflict("volume %s is now bound to copy %s on %s, but %s", v.Key, v.Copy, v.Node, info.Problem)
	}
	return info, err
}

// Bind makes an existing copy the current one, and retires the others.
func (s *Service) Bind(ctx context.Context, k sup.Key, id string) (sup.VolumeInfo, error) {
	info, err := s.lookUp(ctx, k)
	if err != nil {
		return info, err
	}
	to := findCopy(info, id)
	switch {
	case to == nil:
		return info, notFound(k, "no node that answers has a copy %.100q of volume %s", id, k)
	case to.State == sup.CopyStaged:
		return info, conflict("copy %s of volume %s is staged, so it may be incomplete", id, k)
	}
	return s.rebind(ctx, info, *to)
}

// Remove deletes one copy of a volume. If it is the bound one and cannot be reached, only the binding is
// dropped, and its node is returned.
func (s *Service) Remove(ctx context.Context, k sup.Key, id string) (remaining sup.NodeName, err error) {
	info, err := s.lookUp(ctx, k)
	if err != nil {
		return "", err
	}
	v := recordOf(info)
	if slices.ContainsFunc(info.Copies, func(c sup.VolumeCopy) bool { return c.ID == id && id == v.Copy && c.Node != v.Node }) {
		return "",
			conflict("copy %s is also on another node than %s, to which it is bound; delete the unwanted directory by hand", id, v.Node)
	}
	held := findCopy(info, id)
	switch {
	case id != "" && id == v.Copy:
		v.Node, v.Copy = "", ""
	case held == nil:
		return "", notFound(k, "no node that answers has a copy %.100q of volume %s", id, k)
	}
	v.Retired = []string{id}
	if err := s.commitBinding(ctx, v); err != nil || held == nil {
		return info.Node, err
	}
	if info, err = s.lookUp(ctx, k); err != nil || info.Copy == id {
		return held.Node, err
	}
	v = recordOf(info)
	v.Retired = []string{id}
	_, err = s.callHolder(ctx, held.Node, methodCopy, copyRequest{Volume: v, Override: override{Delete: id}})
	return "", err
}

// Export checks that a volume can be exported, and returns the function that writes its tar archive. The
// archive gets its end marker only if no user was started meanwhile.
func (s *Service) Export(ctx context.Context, k sup.Key) (write func(io.Writer) error, err error) {
	info, err := s.lookUpSource(ctx, k)
	return func(w io.Writer) error { return s.export(ctx, info, w) }, err
}

func (s *Service) lookUpSource(ctx context.Context, k sup.Key) (sup.VolumeInfo, error) {
	info, err := s.lookUpUnused(ctx, k)
	switch {
	case err != nil:
	case info.Problem != "":
		err = conflict("cannot read volume %s: %s", k, info.Problem)
	case info.Copy == "" && slices.ContainsFunc(info.Copies, func(c sup.VolumeCopy) bool { return c.State != sup.CopyStaged }):
		err = conflict("volume %s is not bound; choose its copy with `supnode volumes bind %[1]s COPY`", k)
	case info.Copy == "":
		err = notFound(k, "volume %s does not exist", k)
	}
	return info, err
}

func (s *Service) export(ctx context.Context, info sup.VolumeInfo, w io.Writer) error {
	v := recordOf(info)
	if err := s.download(ctx, v, w); err != nil {
		return err
	}
	if now, err := s.lookUp(ctx, v.Key); err != nil {
		return err
	} else if now.Version != v.Version {
		return conflict("volume %s was used or changed while it was read; stop its users and try again", v.Key)
	}
	return writeEndMarker(w)
}

// Import makes a tar archive the current copy of a volume, on the given node, and retires the others.
// disowned is set if the node could not keep the owners of the files.
func (s *Service) Import(ctx context.Context, k sup.Key, to sup.NodeName, archive io.Reader) (_ sup.VolumeInfo, disowned bool, err error) {
	info, err := s.lookUpUnused(ctx, k)
	if err != nil {
		return info, false, err
	}
	return s.replace(ctx, info, to, func(w io.Writer) error {
		_, err := io.Copy(w, archive)
		return err
	})
}

// Move is an Export and an Import of one version of a volume.
func (s *Service) Move(ctx context.Context, k sup.Key, to sup.NodeName) (_ sup.VolumeInfo, disowned bool, err error) {
	info, err := s.lookUpSource(ctx, k)
	if err != nil || info.Node == to {
		return info, false, err
	}
	return s.replace(ctx, info, to, func(w io.Writer) error { return s.export(ctx, info, w) })
}

func (s *Service) replace(
	ctx context.Context, info sup.VolumeInfo, to sup.NodeName, write func(io.Writer) error,
) (sup.VolumeInfo, bool, error) {
	staged, err := s.upload(ctx, recordOf(info), to, write)
	if err != nil {
		return info, false, err
	}
	info, err = s.rebind(ctx, info, sup.VolumeCopy{ID: staged.Copy, Node: to})
	return info, staged.Disowned, err
}
