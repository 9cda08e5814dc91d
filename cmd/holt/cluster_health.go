package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"holt/cmd/holt/setting"
	"holt/httpapi/wire"
	"holt/raftfsm/certs"
)

const (
	// healthWait bounds the whole of a health check.
	healthWait = 3 * time.Second
	// maxHealth bounds the answer that is read, in bytes.
	maxHealth = 64 << 10
)

// healthCmd needs no client: it asks each member once, and its answer is its exit code.
type healthCmd struct {
	URL  string `arg:"" optional:"" help:"The member to ask. (By default the one that listens at HOLT_HTTP_ADDR on this machine, or else those of HOLT_ENDPOINTS, of which one that answers is enough.)"`
	Live bool   `help:"Whether the process is worth keeping, in place of whether it can be used: it needs no leader."`

	HTTPAddr  string   `name:"http-addr" env:"HOLT_HTTP_ADDR" placeholder:"HOST:PORT" help:"Where the member listens, if no URL is given (default 127.0.0.1:7070)."`
	Endpoints []string `env:"HOLT_ENDPOINTS" placeholder:"URL" help:"Members to ask, separated by commas, if neither is given."`
	TLSCert   string   `name:"tls-cert" env:"HOLT_TLS_CERT" placeholder:"FILE" help:"Certificate of the member that listens at HOLT_HTTP_ADDR: with it, that one is asked in HTTPS."`
	CA        string   `name:"ca" env:"HOLT_CA" placeholder:"FILE" completes:"file" help:"CA of the members, where a URL has https and the system does not know it."`
}

// Run asks and says what was answered.
func (cmd *healthCmd) Run(ctx context.Context, con *console) error {
	targets, err := cmd.targets()
	if err != nil {
		return usageError{err}
	}
	var all []error
	secure, err := secureFiles{ca: cmd.CA}.config()
	if err != nil {
		return err
	}
	if cmd.local() {
		// Nothing is told to who answers on this machine, and a certificate that has expired is no better after a restart.
		secure = &tls.Config{InsecureSkipVerify: true}
	}
	for _, target := range targets {
		err := healthy(ctx, target, secure, healthWait/time.Duration(len(targets)))
		if err == nil {
			_, err = fmt.Fprintln(con.out, "ok")
			return err
		}
		all = append(all, err)
	}
	return errors.Join(all...)
}

// healthy asks one member, and says what is wrong with it.
func healthy(ctx context.Context, target string, secure *tls.Config, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return usageError{err}
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: secure} // no proxy
	res, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no answer from %s within %v", target, within)
		}
		return certs.Explain(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxHealth))
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		var p wire.Problem
		if json.Unmarshal(body, &p) != nil || p.Detail == "" {
			p.Detail = "no answer of holt's"
		}
		return fmt.Errorf("status %d: %s", res.StatusCode, p.Detail)
	}
	return nil
}

// local says whether the member that listens on this machine is asked.
func (cmd *healthCmd) local() bool { return cmd.URL == "" && cmd.HTTPAddr != "" }

// targets are the URLs to ask.
func (cmd *healthCmd) targets() ([]string, error) {
	path := "/readyz"
	if cmd.Live {
		path = "/livez"
	}
	given := (&clientFlags{Endpoints: cmd.Endpoints}).endpoints()
	switch {
	case cmd.URL != "":
		given = []string{cmd.URL}
	case cmd.HTTPAddr != "":
		if err := setting.CheckAddr(cmd.HTTPAddr); err != nil {
			return nil, fmt.Errorf("HOLT_HTTP_ADDR: %w", err)
		}
		scheme := "http://"
		if cmd.TLSCert != "" {
			scheme = "https://"
		}
		given = []string{scheme + setting.Dialable(cmd.HTTPAddr)}
	}
	targets := make([]string, len(given))
	for i, member := range given {
		if cmd.URL == "" && !strings.Contains(member, "://") {
			member = "http://" + member // as for every other verb
		}
		if err := setting.CheckURL(member); err != nil {
			return nil, err
		}
		targets[i] = strings.TrimSuffix(member, "/") + path
	}
	return targets, nil
}
