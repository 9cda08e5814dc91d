package main

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
)

// The login of the sample cluster's superuser. All sample users have the same password.
const superuser, password = "root", "a password for screenshots"

// superuserDigest returns the value of HOLT_SUPER.
func superuserDigest() string {
	hash := sha256.Sum256([]byte(superuser + ":" + password))
	return superuser + ":" + base64.StdEncoding.EncodeToString(hash[:])
}

// addAccessRules creates users, policies and a quota through the member at url.
func addAccessRules(ctx context.Context, url string) error {
	for _, rule := range []struct{ target, body string }{
		{"/v1/users/ann", `{"password":"` + password + `","groups":["payments","on-call"]}`},
		{"/v1/users/deploy-bot", `{"password":"` + password + `","groups":["search"]}`},
		{"/v1/policies/teams/payments", `{"acl":[{"scheme":"group","id":"payments","perms":"cdrwa"},{"scheme":"group","id":"on-call","perms":"r"}]}`},
		{"/v1/policies/teams/search", `{"acl":[{"scheme":"group","id":"search","perms":"cdrwa"}]}`},
		{"/v1/quotas/carts", `{"count":200,"bytes":1048576,"hard":true}`},
	} {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, url+rule.target, strings.NewReader(rule.body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		req.SetBasicAuth(superuser, password)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("PUT %s: %s", rule.target, resp.Status)
		}
	}
	return nil
}
