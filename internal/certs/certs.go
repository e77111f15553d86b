// Package certs loads certificates, and follows the renewals of their files.
package certs

import (
	"crypto/x509"
	"fmt"
	"os"
)

// LoadPool reads the certificates in a PEM file. The error names the file.
func LoadPool(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return ParsePool(file, pem)
}

// ParsePool parses PEM text, which must contain at least one certificate. source names the text in the error.
func ParsePool(source string, pem []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: there is no certificate in it; want one or more in PEM format", source)
	}
	return pool, nil
}
