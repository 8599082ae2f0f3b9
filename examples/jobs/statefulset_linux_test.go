//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/machine"
)

// TestStatefulSet follows docs/guides/functions.md in imitated pods.
func TestStatefulSet(t *testing.T) {
	machine.SkipUnlessRelease(t)
	sandbox := harness.EnterSandbox(t)
	if sandbox == nil {
		return
	}
	s := newPodSet(t, sandbox.Shell)
	db := store(s.Path("db/jobs"))
	step := func(name string, change func()) {
		t.Log(name)
		change()
		shipped := len(events(db, "shipped"))
		await.True(t, "more orders are shipped", func() bool { return len(events(db, "shipped")) > shipped+2*partitions })
	}

	step("first start", func() { s.scale(s.Replicas) })
	step("rolling update", func() {
		s.env = append(s.env, "JOBS_RELEASE=2")
		for i := s.Replicas - 1; i >= 0; i-- {
			s.stop(i)
			s.scale(s.Replicas)
		}
		s.Run(s.exec("deploy"))
	})
	step("restart of all pods with exchanged addresses", func() {
		s.stop(0, 1, 2)
		s.start(0, s.pods[1].address)
		s.start(1, s.pods[2].address)
		s.start(2, s.pods[0].former)
		s.scale(s.Replicas)
	})
	step("volume attached to another host", func() {
		s.stop(1)
		// The old device stays busy, so the volume gets another device number.
		s.Run(`other=$(losetup --find --show jobs-1.disk); umount jobs-1; mount $other jobs-1; losetup --detach $other`)
		s.scale(s.Replicas)
	})
	step("five replicas", func() {
		s.scale(5)
		s.Run(s.exec("nodes rebalance"))
		s.Await(s.exec("ps"), "jobs-3", "jobs-4")
	})
	step("three replicas", func() {
		s.stop(4, 3)
	})
	step("five replicas again, one without its volume", func() {
		s.Run(`umount jobs-3; rm -r jobs-3 jobs-3.disk`)
		s.Await(s.exec("nodes rm jobs-3"))
		s.scale(5)
		s.stop(4, 3)
	})
	step("lost volume of a server", func() {
		s.stop(1)
		s.Run(`umount jobs-1; rm -r jobs-1 jobs-1.disk`)
		s.start(1, s.newAddress())
		s.Await(s.exec("servers replace jobs-1"))
		s.scale(s.Replicas)
	})

	s.Run(s.exec("stop jobs/importer"))
	orders := 0
	for found, _ := db.has(0); found; found, _ = db.has(orders) {
		orders++
	}
	await.True(t, "all orders are shipped", func() bool { return len(events(db, "shipped")) >= orders })
	checkJournal(t, db, orders)
}

// setSpec is the part of a StatefulSet that the imitation follows.
type setSpec struct {
	ServiceName, PodManagementPolicy string
	Replicas                         int
	Template                         struct {
		Spec struct {
			TerminationGracePeriodSeconds int
			SecurityContext               struct{ RunAsUser, RunAsGroup, FsGroup int }
			Containers                    [1]struct {
				Args  []string
				Env   []struct{ Name, Value string }
				Ports []struct {
					Name          string
					ContainerPort int
				}
				ReadinessProbe struct{ HTTPGet struct{ Path, Port string } }
				VolumeMounts   []struct{ Name, MountPath string }
			}
		}
	}
}

// podSet stands in for the controller of a StatefulSet, its kubelets and its headless service.
type podSet struct {
	*harness.Shell
	setSpec
	t         *testing.T
	env       []string
	pods      [5]pod
	addresses int // how many have been assigned
}

type pod struct {
	address, former string
	process         *os.Process // nil unless it runs
	exited          chan error
}

func newPodSet(t *testing.T, shell *harness.Shell) *podSet {
	s, objects := &podSet{Shell: shell, t: t}, manifests(t)
	spec, err := json.Marshal(objects["StatefulSet"]["spec"])
	check(t, err)
	check(t, json.Unmarshal(spec, &s.setSpec))
	if s.PodManagementPolicy != "Parallel" || objects["Service"]["spec"].(map[string]any)["publishNotReadyAddresses"] != true {
		t.Fatal("the imitation starts all pods at once, and publishes their addresses before they are ready")
	}
	for _, variable := range s.Template.Spec.Containers[0].Env {
		s.env = append(s.env, variable.Name+"="+variable.Value)
	}
	build := exec.Command("go", "build", "-o", s.Path("jobs"), ".")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), t.Output()
	check(t, build.Run())
	s.Run(`touch hosts; mkdir db secret
		ip link add pods up type bridge; ip address add 10.244.0.1/24 dev pods
		supnode tls init --dir certs jobs-0 jobs-1 jobs-2 jobs-3 jobs-4
		cp certs/ca.pem certs/jobs-* secret; chmod 440 secret/*`)
	t.Cleanup(func() {
		for _, p := range s.pods {
			if p.process != nil {
				_ = p.process.Kill() // it may have exited
				<-p.exited
			}
		}
		if t.Failed() {
			logs, _ := s.Try(`tail -n 40 jobs-*.log`)
			t.Log(logs)
		}
		s.Run(`umount jobs-?`)
	})
	return s
}

func podName(i int) string { return fmt.Sprint(statefulSet, "-", i) }

func (s *podSet) newAddress() string {
	s.addresses++
	return fmt.Sprint("10.244.0.", 1+s.addresses)
}

// exec returns a script that runs the CLI in the network of the first pod.
func (s *podSet) exec(args string) string {
	return fmt.Sprintf("nsenter --net=/run/netns/%s env %s ./jobs %s", podName(0), strings.Join(s.env, " "), args)
}

// scale starts those of the first n pods that do not run, and waits until all of them are ready.
func (s *podSet) scale(n int) {
	for i, p := range s.pods[:n] {
		if p.process == nil {
			s.start(i, s.newAddress())
		}
	}
	container := s.Template.Spec.Containers[0]
	probe, port := container.ReadinessProbe.HTTPGet, 0
	for _, p := range container.Ports {
		if p.Name == probe.Port {
			port = p.ContainerPort
		}
	}
	kubelet := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for i, p := range s.pods[:n] {
		await.True(s.t, podName(i)+" is ready", func() bool {
			if len(p.exited) > 0 {
				s.t.Fatalf("%s has exited", podName(i))
			}
			res, err := kubelet.Get(fmt.Sprintf("http://%s:%d%s", p.address, port, probe.Path))
			return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
		})
	}
}

// start runs a pod, on a new volume unless it has one. Go caches the file hosts, so the other pods see its address late.
func (s *podSet) start(i int, address string) {
	name, spec, p := podName(i), s.Template.Spec, &s.pods[i]
	s.Run(strings.ReplaceAll(`[ -e POD ] || { truncate -s 2G POD.disk; mkfs.ext4 -q POD.disk; mkdir POD; mount -o loop POD.disk POD; }`, "POD", name))
	p.address, p.former = address, p.address
	var hosts strings.Builder
	for j, other := range s.pods {
		if other.process != nil || j == i {
			fmt.Fprintf(&hosts, "%s %s.%s\n", other.address, podName(j), s.ServiceName)
		}
	}
	check(s.t, os.WriteFile(s.Path("hosts"), []byte(hosts.String()), 0o644))

	directories := map[string]string{"state": name, "tls": "secret", "db": "db"}
	var mounts []string
	for _, m := range spec.Containers[0].VolumeMounts {
		mounts = append(mounts, directories[m.Name]+":"+m.MountPath)
	}
	script, err := filepath.Abs("testdata/pod.sh")
	check(s.t, err)
	log, err := os.OpenFile(s.Path(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	check(s.t, err)
	defer log.Close()
	ids := spec.SecurityContext
	args := []string{script, name, address, fmt.Sprint(ids.RunAsUser), fmt.Sprint(ids.RunAsGroup), fmt.Sprint(ids.FsGroup), strings.Join(mounts, " "), "/jobs"}
	cmd := exec.Command("bash", append(args, spec.Containers[0].Args...)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.Path(""), append([]string{"PATH=" + os.Getenv("PATH")}, s.env...), log, log
	check(s.t, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	p.process, p.exited = cmd.Process, exited
}

// stop deletes pods together. Each must exit cleanly within the grace period.
func (s *podSet) stop(pods ...int) {
	for _, i := range pods {
		check(s.t, s.pods[i].process.Signal(syscall.SIGTERM))
	}
	deadline := time.After(time.Duration(s.Template.Spec.TerminationGracePeriodSeconds) * time.Second)
	for _, i := range pods {
		select {
		case err := <-s.pods[i].exited:
			s.pods[i].process = nil
			check(s.t, err)
		case <-deadline:
			s.t.Fatalf("%s has outlasted its grace period", podName(i))
		}
	}
}
