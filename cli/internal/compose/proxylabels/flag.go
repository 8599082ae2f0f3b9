package proxylabels

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

// Flags holds the values of --route, by service. It implements pflag.Value.
type Flags map[string]Flag

// Flag is the address that --route gives to a service.
type Flag struct {
	Hosts []string
	Port  int // 0 if it is omitted
}

var flagSyntax = regexp.MustCompile(`^([^=]+)=([^:/=,]+)(?::(\d{1,5}))?$`)

// Set adds a host of a service.
func (f *Flags) Set(text string) error {
	m := flagSyntax.FindStringSubmatch(text)
	if m == nil {
		return errors.New("write SERVICE=HOST:PORT, as in web=shop.example.com:8000")
	}
	flag := (*f)[m[1]]
	if port, err := strconv.Atoi(m[3]); err == nil && flag.Port != 0 && flag.Port != port {
		return errors.New("a service has one route, so all its hosts need the same port")
	} else if err == nil {
		flag.Port = port
	}
	flag.Hosts = union(flag.Hosts, []string{strings.ToLower(m[2])})
	if *f == nil {
		*f = Flags{}
	}
	(*f)[m[1]] = flag
	return nil
}

// Args returns the flags as arguments of a command.
func (f Flag) Args(service string) (args []string) {
	for _, host := range f.Hosts {
		if f.Port != 0 {
			host += ":" + strconv.Itoa(f.Port)
		}
		args = append(args, "--route", service+"="+host)
	}
	return args
}

func (*Flags) String() string { return "" }

// Type implements pflag.Value.
func (*Flags) Type() string { return "stringArray" }
