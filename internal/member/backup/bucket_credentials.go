package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"holt/internal/base/shellwords"
)

const (
	// processTimeout limits one run of a credential_process.
	processTimeout = time.Minute
	// maxProcessErrorBytes limits how much of the end of its standard error is quoted.
	maxProcessErrorBytes = 400
)

// credentialSources finds credentials in the same order as the AWS command line. Unlike the library's chain, it reports
// why it found none instead of sending anonymous requests.
type credentialSources struct {
	local  bool               // the endpoint is on this machine, so a role of the machine cannot apply to it
	expiry credentials.Expiry // of the current credentials
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *credentialSources) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := s.find(c)
	s.expiry = credentials.Expiry{}
	if err == nil && !v.Expiration.IsZero() {
		s.expiry.SetExpiration(v.Expiration, credentials.DefaultExpiryWindow)
	}
	return v, err
}

// find uses the first source that is configured. If that fails, it tries no other, which would have another identity.
func (s *credentialSources) find(c *credentials.CredContext) (credentials.Value, error) {
	id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")
	if (id == "") != (secret == "") {
		return credentials.Value{}, errors.New("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must be set together")
	}
	if id != "" {
		return credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: variable("AWS_SESSION_TOKEN"), SignerType: credentials.SignatureV4}, nil
	}
	switch v, err := profileCredentials(c); {
	case err != nil:
		return v, fmt.Errorf("the AWS profile %q: %w", profileName(), err)
	case v.AccessKeyID != "":
		return v, nil
	}
	const missing = "found no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check AWS_PROFILE, " +
		"AWS_DEFAULT_PROFILE and ~/.aws/credentials"
	if !s.mayHaveRole() {
		return credentials.Value{}, errors.New(missing)
	}
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} { // The library has no limit.
		if info, err := os.Stat(variable(name)); err == nil && info.Size() > maxAWSFileBytes {
			return credentials.Value{}, fmt.Errorf("%s: %s is larger than %d bytes", name, variable(name), maxAWSFileBytes)
		}
	}
	role := &credentials.IAM{}
	v, err := role.RetrieveWithCredContext(c)
	if err != nil {
		return v, fmt.Errorf("%s; there is no role either: %w", missing, err)
	}
	return v, nil
}

// mayHaveRole reports whether to ask for the credentials of a pod's, container's or instance's role.
func (s *credentialSources) mayHaveRole() bool {
	if variable("AWS_WEB_IDENTITY_TOKEN_FILE")+variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "" {
		return true
	}
	return !s.local && chosenProfile() == "" && !strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true")
}

// Retrieve implements credentials.Provider.
func (s *credentialSources) Retrieve() (credentials.Value, error) {
	return s.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider. Static keys are read again for each request, so that they can be rotated.
func (s *credentialSources) IsExpired() bool { return s.expiry.IsExpired() }

// profileCredentials returns the credentials of the selected profile, or the zero value if it names no source of them.
func profileCredentials(c *credentials.CredContext) (credentials.Value, error) {
	profile, err := readProfile()
	if err != nil {
		return credentials.Value{}, err
	}
	id, secret := profile["aws_access_key_id"], profile["aws_secret_access_key"]
	switch {
	case (id == "") != (secret == ""):
		return credentials.Value{}, errors.New("aws_access_key_id and aws_secret_access_key must be set together")
	case profile["role_arn"] != "" && variable("AWS_WEB_IDENTITY_TOKEN_FILE") == "":
		return credentials.Value{}, errors.New("role_arn is not supported; replace it with a credential_process that assumes the role")
	case id != "":
		return credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: profile["aws_session_token"], SignerType: credentials.SignatureV4}, nil
	case profile["sso_role_name"] != "":
		return new(credentials.FileAWSCredentials).RetrieveWithCredContext(c)
	case profile["credential_process"] != "":
		ctx := context.Background()
		if c != nil && c.Context != nil {
			ctx = c.Context
		}
		return runCredentialProcess(ctx, profile["credential_process"])
	}
	return credentials.Value{}, nil
}

// runCredentialProcess runs a command that prints credentials. Its errors quote neither the arguments nor the standard
// output, which may hold secrets. The library's version has no timeout, ignores quotes and rejects a command without arguments.
func runCredentialProcess(ctx context.Context, command string) (credentials.Value, error) {
	args, err := shellwords.Split(command)
	if err != nil || len(args) == 0 {
		return credentials.Value{}, errors.New("credential_process must be one program with its arguments; check its quotes")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, processTimeout, fmt.Errorf("it did not finish within %v", processTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // A child of the process may keep its output open.
	output, err := cmd.Output()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		message := strings.Join(strings.Fields(string(exit.Stderr)), " ")
		err = fmt.Errorf("%w: %s", err, message[max(0, len(message)-maxProcessErrorBytes):])
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return credentials.Value{}, fmt.Errorf("credential_process %s failed: %v", args[0], err)
	}
	var v credentials.Value // Its fields have the names that the process prints.
	if json.Unmarshal(output, &v) != nil || v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf("credential_process %s did not print valid JSON with AccessKeyId and SecretAccessKey", args[0])
	}
	v.SignerType = credentials.SignatureV4
	return v, nil
}
