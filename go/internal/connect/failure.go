package connect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// Failure says why a server has not admitted a connection, and what to correct.
type Failure struct {
	address string
	diagnosis
	cause error
	// isOfOpenLink says that the server has served this connection before.
	isOfOpenLink bool
}

type diagnosis struct {
	what, advice string
	remedy       remedy
}

// remedy is what must happen before a new connection can succeed.
type remedy int

const (
	// wait says that the failure should pass by itself.
	wait remedy = iota
	// renew says that somebody must replace a token or a certificate, or repair the server. Waiting calls keep retrying
	// meanwhile.
	renew
	// correct says that somebody must change a setting.
	correct
)

func (f *Failure) Error() string {
	cause := withoutArguments(wire.WithoutFullStop(f.cause).Error())
	return f.address + " " + f.what + " (" + cause + "); " + f.advice
}

// Unwrap returns the cause, unless that is a timeout. Callers would take a credentials provider's timeout for the
// silence of the server.
func (f *Failure) Unwrap() error {
	if isTimeout(f.cause) {
		return nil
	}
	return f.cause
}

// IsPermanent reports whether new connections fail until somebody changes a setting.
func (f *Failure) IsPermanent() bool { return f.remedy == correct }

// HasLoginEnded reports whether the server has withdrawn the login of a connection, as when its token
// expires. A new connection may succeed.
func HasLoginEnded(err error) bool {
	failure, isFailure := errors.AsType[*Failure](err)
	return isFailure && failure.isOfOpenLink && isOfLogin(failure.cause)
}

// IsClientLimit reports whether a server has refused a connection, since it has reached its maxclients.
func IsClientLimit(err error) bool { return says(err, "max number of clients") }

// isOfLogin reports whether the reply to any command says that its connection is not logged in.
func isOfLogin(err error) bool {
	return err != nil && (redis.HasErrorPrefix(err, "NOAUTH") || redis.HasErrorPrefix(err, "WRONGPASS"))
}

// explain turns an error of connecting or logging in into a [Failure] with advice. It returns the error itself if that
// says all that is known.
func (l *login) explain(ctx context.Context, err error) error {
	if greeting := l.greeting.Load(); greeting != nil && isHangUp(err) {
		err = *greeting
	}
	mayBlameLogin := wire.IsRefusal(err) && l.endpoint.ofReply(err).remedy != wait
	if mayBlameLogin && l.credentials.forget() && !l.hasServed.Load() {
		return ErrReconnected
	}
	found, isKnown := l.diagnose(ctx, err)
	if !isKnown {
		return err
	}
	failure := &Failure{address: l.endpoint.options.Addr, diagnosis: found, cause: err, isOfOpenLink: l.hasServed.Load()}
	if isLoginOutage(err) || IsClientLimit(err) {
		l.endpoint.connector.wasDeferred.Store(true)
	}
	if failure.remedy == renew {
		l.endpoint.connector.warn(failure)
	}
	return failure
}

func (l *login) diagnose(ctx context.Context, err error) (found diagnosis, isKnown bool) {
	stage := l.stage.Load()
	switch {
	case stage == gettingCredentials && hasProvider(&l.endpoint.options):
		return diagnosis{"got no login, since there are no credentials", "check the credentials provider", renew}, true
	case stage == inOnConnect && wire.IsRefusal(err):
		return diagnosis{"has refused a command of OnConnect", "check that function", l.endpoint.ofReply(err).remedy}, true
	case wire.IsRefusal(err):
		return l.endpoint.ofReply(err), true
	case isHangUp(err):
		return l.endpoint.ofHangUp(ctx), true
	case isTimeout(err):
		return diagnosis{}, false
	}
	if found, isKnown = l.endpoint.ofTLS(err); isKnown || stage != inOnConnect {
		return found, isKnown
	}
	return diagnosis{"is not used, since OnConnect has failed", "check that function", renew}, true
}

func (e *endpoint) ofReply(err error) diagnosis {
	options := &e.options
	names := "Username and Password, or USER:PASSWORD@ in the URL"
	afterDenial := correct
	if e.connector.isForSentinels {
		names = "SentinelUsername and SentinelPassword"
	}
	if hasProvider(options) {
		names = "what the credentials provider returns"
		afterDenial = renew
	}
	switch {
	case isLoginOutage(err):
		return diagnosis{"cannot check the login now", "try again later", wait}
	case IsClientLimit(err):
		return diagnosis{"has too many clients", "raise its maxclients, or close unused connections", wait}
	case redis.HasErrorPrefix(err, "DENIED"):
		return diagnosis{"is in protected mode", "give it a password, and set " + names, correct}
	case redis.HasErrorPrefix(err, "NOAUTH"):
		return diagnosis{"requires a password", "check " + names, afterDenial}
	case says(err, "without any password", "client sent auth"):
		return diagnosis{"expects no password", "check " + names, afterDenial}
	case says(err, "wrongpass", "invalid password", "invalid username"):
		return diagnosis{"has refused the user or the password", "check " + names, afterDenial}
	case says(err, "db index", "select is not allowed", "'select'", "`select`") && !says(err, "noperm"):
		return diagnosis{"does not have this database", "check DB, or /DATABASE in the URL", correct}
	case says(err, "noperm") && says(err, "select"):
		return diagnosis{"does not let this user select a database", "grant +select, or leave out DB", correct}
	case says(err, "noperm"):
		return diagnosis{"denies this user a permission", "docs/acl.md lists those that a lock needs", correct}
	case IsOutage(err):
		return diagnosis{"cannot serve now", "try again later", wait}
	default:
		// Treat an unknown refusal as temporary. It may be an outage of a cloud's login service, for which each
		// provider has its own error text.
		return diagnosis{"has refused the connection", "check its log, and " + names, renew}
	}
}

// isLoginOutage reports whether the error is one after which ElastiCache or Memorystore advises retrying the login.
func isLoginOutage(err error) bool {
	return says(err, "service is not available", "exceeded limit of iam", "err_iam_exhausted", "err_iam_other")
}

func hasProvider(options *redis.Options) bool {
	return options.CredentialsProvider != nil || options.CredentialsProviderContext != nil ||
		options.StreamingCredentialsProvider != nil
}

// IsOutage reports whether an error reply shows a transient state of a server, or that Envoy or twemproxy cannot reach
// its server. Such a reply says nothing about what the server is, or which commands it has. err may be nil.
func IsOutage(err error) bool {
	if !wire.IsRefusal(err) {
		return false
	}
	for _, code := range []string{"LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "OOM", "NOREPLICAS", "MISCONF"} {
		if redis.HasErrorPrefix(err, code) {
			return true
		}
	}
	return says(err, "upstream", "connection refused", "connection reset", "timed out", "broken pipe", "unreachable")
}

// unlessItHasWorked returns the remedy renew (keep retrying) if these settings have worked before, and otherwise
// correct (fail at once). So a wrong setting ends a wait, but a change at the server does not. For example, client and
// server do not get new certificates at the same moment.
func (e *endpoint) unlessItHasWorked() remedy {
	if e.connector.hasWorked.Load() {
		return renew
	}
	return correct
}

func (e *endpoint) ofHangUp(ctx context.Context) diagnosis {
	options := &e.options
	const closed = "has closed the new connection"
	const proxy = "be a proxy such as twemproxy, which does not accept the HELLO of go-redis"
	if options.TLSConfig != nil {
		return diagnosis{closed, "it may be down, need TLSConfig.Certificates, or " + proxy, wait}
	}
	// Test whether the server expects TLS, unless plain text has been answered before: a proxy may accept both, and hang
	// up during an outage. Skip the test with the user's own Dialer, which may already use TLS.
	acceptsPlainText := e.connector.hasWorked.Load() || e.hasAnswered.Load()
	if options.Dialer == nil && !acceptsPlainText && speaksTLS(ctx, options.Network, options.Addr) {
		return diagnosis{"expects TLS at this port", "set TLSConfig, or use rediss://", correct}
	}
	return diagnosis{closed, "it may be down, need TLS (TLSConfig, or rediss://), or " + proxy, wait}
}

func (e *endpoint) ofTLS(err error) (found diagnosis, isKnown bool) {
	remedy := e.unlessItHasWorked()
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case errors.Is(err, errPlainAnswer) || errors.As(err, new(tls.RecordHeaderError)):
		return diagnosis{"does not speak TLS at this port", "use its TLS port, or redis:// and no TLSConfig", remedy}, true
	case errors.As(err, new(x509.HostnameError)):
		return diagnosis{"has a certificate for another name", "use that name, or set TLSConfig.ServerName", remedy}, true
	case isInvalid && invalid.Reason == x509.Expired:
		return diagnosis{"has a certificate that is not valid now", "renew it, or correct this host's clock", remedy}, true
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return diagnosis{"has an untrusted certificate", "add its authority to TLSConfig.RootCAs", remedy}, true
	case isAlert(err) && says(err, "certificate", "access denied", "error decrypting"):
		advice := "set TLSConfig.Certificates to a valid one from an authority that the server trusts"
		return diagnosis{"requires a client certificate, and got none that it accepts", advice, remedy}, true
	case isAlert(err):
		// With TLS 1.2, this is also how a server asks for a client certificate.
		advice := "check the versions, the ciphers, ServerName and Certificates in TLSConfig"
		return diagnosis{"has refused the TLS handshake", advice, remedy}, true
	default:
		return diagnosis{}, false
	}
}

// isHangUp reports whether the peer has closed the connection. Which error shows that depends on timing.
func isHangUp(err error) bool {
	for _, sign := range []error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, sign) {
			return true
		}
	}
	return false
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, os.ErrDeadlineExceeded)
}
