// Package certs handles the credential files of members and clients. It reads certificates and reloads them when they
// change ([Keep]), reads password files ([ReadPassword]), explains certificate errors in plain language ([Explain]),
// and issues certificates from a private CA ([Authority]).
//
// Verifying connections is left to crypto/tls.
package certs
