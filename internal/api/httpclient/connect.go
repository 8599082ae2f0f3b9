package httpclient

import (
	"context"
	"errors"
	"io"
	"net/http"
)

// Connect upgrades a request to the given protocol on the first node that accepts it.
func (c *Client) Connect(ctx context.Context, r Request, protocol string) (conn io.ReadWriteCloser, err error) {
	err = c.failover(ctx, retryStream, func(addr string) (err error) {
		conn, err = c.connect(ctx, addr, r, protocol)
		return err
	})
	return conn, err
}

// PerAddress returns a client for each address, beginning with the preferred one.
func (c *Client) PerAddress() (clients []*Client) {
	first := int(c.preferred.Load())
	for i := range c.addrs {
		clients = append(clients, c.withAddrs([]string{c.addrs[(first+i)%len(c.addrs)]}))
	}
	return clients
}

func (c *Client) connect(ctx context.Context, addr string, r Request, protocol string) (io.ReadWriteCloser, error) {
	ctx, release := c.whileAlive(ctx, addr)
	defer release()
	req, err := c.request(ctx, addr, r)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)
	res, err := c.http.Do(req)
	if err != nil {
		return nil, unreachable(addr, causeOf(ctx, err))
	}
	if conn, ok := res.Body.(io.ReadWriteCloser); ok && res.StatusCode == http.StatusSwitchingProtocols {
		return conn, nil
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err == nil && res.StatusCode < http.StatusMultipleChoices {
		err = errors.New("the server did not switch protocols")
	}
	if err != nil {
		return nil, unreachable(addr, err)
	}
	return nil, problemOf(addr, res, body)
}
