package session

import "strings"

// OAuthBearer is the SASL mechanism by which a client shows a token (RFC 7628). Its one message is
//
//	n,[a=NAME],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]...^A
const OAuthBearer = "OAUTHBEARER"

// MaxTokenBytes limits a token. It fits into what either protocol reads before a login.
const MaxTokenBytes = 30 << 10

// BearerMessage returns the message of OAuthBearer for a token.
func BearerMessage(token string) []byte { return []byte("n,,\x01auth=Bearer " + token + "\x01\x01") }

// CutBearer returns the token of a text such as "Bearer TOKEN".
func CutBearer(authorization string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(authorization, " ")
	return strings.TrimSpace(token), strings.EqualFold(scheme, "Bearer")
}

// parseBearer returns the token of a message, and the name that the client asks to act as, if any. Extensions
// are ignored, as by Kafka's own validator, because nobody has signed them.
func parseBearer(message string) (token, actAs string, ok bool) {
	header, pairs, _ := strings.Cut(message, ",\x01")
	binding, identity, hasHeader := strings.Cut(header, ",")
	actAs, named := strings.CutPrefix(identity, "a=")
	pairs, complete := strings.CutSuffix(pairs, "\x01\x01")
	if !hasHeader || !complete || binding != "n" && binding != "y" || identity != "" && !named {
		return "", "", false
	}
	tokens := 0
	for pair := range strings.SplitSeq(pairs, "\x01") {
		switch key, value, isPair := strings.Cut(pair, "="); {
		case !isPair:
			return "", "", false
		case key == "auth":
			token, ok = CutBearer(value)
			tokens++
		}
	}
	return token, saslName.Replace(actAs), ok && tokens == 1
}

// saslName undoes the escapes of RFC 5801.
var saslName = strings.NewReplacer("=2C", ",", "=3D", "=")
